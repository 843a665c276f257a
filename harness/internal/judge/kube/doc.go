// Package kube groups the parts of the judge that serve only Kubernetes controllers.
package kube
