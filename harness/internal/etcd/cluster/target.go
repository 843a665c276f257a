package cluster

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Target is the configuration with which a manager connects to one cluster; see harness.Target. Its clientv3.Config is ready to use.
type Target struct {
	Cluster string
	Members []string // the members behind the endpoints
	clientv3.Config
	LookupHost func(ctx context.Context, host string) (addresses []string, err error)
	// Files hold the TLS settings for a separate process: its certificate, its key, and the CA to trust.
	Files [3]string
}

// Equal reports whether two targets lead to the same members with the same credentials. The order of the endpoints does not matter.
func (t Target) Equal(other Target) bool {
	return t.Cluster == other.Cluster && t.SameEndpoints(other) && t.SameLogin(other)
}

// SameEndpoints reports whether two targets have the same endpoints, in any order.
func (t Target) SameEndpoints(other Target) bool {
	return slices.Equal(slices.Sorted(slices.Values(t.Endpoints)), slices.Sorted(slices.Values(other.Endpoints)))
}

// SameLogin reports whether two targets have the same user, password and certificates.
func (t Target) SameLogin(other Target) bool {
	return t.TLS == other.TLS && t.Username == other.Username && t.Password == other.Password
}
