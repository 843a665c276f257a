// Package etcd groups the packages that run the etcd clusters and intercept the requests to them. Begin with package cluster.
//
// These packages see the manager only through its traffic. Code that starts a manager or reads its state belongs in ../client.
package etcd
