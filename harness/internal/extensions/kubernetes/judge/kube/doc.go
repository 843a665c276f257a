// Package kube and its subpackages are the parts of the judge that serve only Kubernetes controllers.
package kube
