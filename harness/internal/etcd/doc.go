// Package etcd groups the packages that run the clusters, and that intercept the requests to them.
//
// They see the client under test only through its traffic. Code that starts a client or reads its state belongs in ../client.
package etcd
