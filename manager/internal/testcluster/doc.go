// Package testcluster provides etcd clusters for the tests of the manager's packages: an in-memory [Fake] for tests in virtual time, and a
// real [Cluster] run by harness/embedded. Both support fault injection and count requests. Only tests may import this package.
package testcluster
