package etcd_test

import (
	"testing"
	"time"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/lease"
	"github.com/flannel-io/flannel/pkg/subnet"
	flannel "github.com/flannel-io/flannel/pkg/subnet/etcd"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// newNode returns flannel's subnet manager for a new node. All nodes prefer the same subnet, so that two nodes always compete for it.
func newNode(t *testing.T, etcd *etcdtest.Cluster) subnet.Manager {
	config := &flannel.EtcdConfig{Endpoints: etcd.Endpoints(), Prefix: "/net"}
	previous := ip.IP4Net{IP: ip.MustParseIP4("10.3.1.0"), PrefixLen: 24}
	node, err := flannel.NewLocalManager(t.Context(), config, previous, ip.IP6Net{}, 60)
	require.NoError(t, err)
	return node
}

func TestEachNodeGetsASubnet(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/net/config", `{"Network": "10.3.0.0/16"}`)
		join := func(address string) {
			_, err := newNode(t, etcd).AcquireLease(t.Context(), &lease.LeaseAttrs{PublicIP: ip.MustParseIP4(address)})
			require.NoError(t, err)
		}
		etcd.Race(func() { join("192.0.2.1") }, func() { join("192.0.2.2") })
		require.Len(t, etcd.List("/net/subnets/"), 2)
	}, etcdtest.Options{NoFaults: true})
}

func TestWatchDeliversPeersOrEnds(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/net/subnets/10.3.2.0-24", `{"PublicIP": "192.0.2.2"}`)
		node := newNode(t, etcd)
		etcd.Race(func() {
			peers := make(chan []lease.Event)
			go subnet.WatchLeases(t.Context(), node, &lease.Lease{EnableIPv4: true}, peers)
			select {
			case <-peers:
			case <-time.After(10 * time.Minute):
				t.Error("the watch has neither delivered the peer nor closed its channel")
			}
		})
	})
}
