package manager_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/stormwatch/stormwatch/manager"
)

// This example keeps the leadership of an election while the configuration is reloaded. The reload ends the etcd session, but the next
// session reuses the same lease, so no other candidate becomes leader in between.
func ExampleCluster_Client() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	address, stop := startExampleEtcd()
	defer stop()

	m, err := manager.New(manager.Config{Prefixes: []string{"/services/"}, Watch: manager.WatchOptions{WithoutSync: true}})
	panicOn(err)
	defer m.Close()
	panicOn(m.Apply(ctx, []manager.Target{{Cluster: "alpha", Endpoints: []string{address}}}))

	me := &candidate{manager: m}
	first, err := me.campaign(ctx)
	panicOn(err)
	fmt.Println("leading")

	panicOn(m.Apply(ctx, []manager.Target{{Cluster: "alpha", Endpoints: []string{"http://" + address}}}))
	<-first.Done()
	fmt.Println("the session ended: stop the leader's work")

	second, err := me.campaign(ctx)
	panicOn(err)
	defer second.Close()
	fmt.Println("leading again, with the same lease:", second.Lease() == first.Lease())

	// Output:
	// leading
	// the session ended: stop the leader's work
	// leading again, with the same lease: true
}

// candidate takes part in an election, and remembers its lease even after an error. A reload of the configuration ends a campaign without
// deleting the candidate's key. With a new lease, the candidate would have to wait until that old key expires.
type candidate struct {
	manager *manager.Manager
	lease   clientv3.LeaseID
}

// campaign blocks until this process is the leader. It reuses the previous lease, unless the lease has expired or belongs to another
// cluster. Call campaign again after an error.
func (c *candidate) campaign(ctx context.Context) (*concurrency.Session, error) {
	cluster, err := c.manager.Cluster("alpha")
	if err != nil {
		return nil, err
	}
	client, err := cluster.Client(ctx)
	if err != nil {
		return nil, err
	}

	remaining, err := client.TimeToLive(ctx, c.lease)
	if err != nil {
		return nil, err
	}
	if remaining.TTL <= 0 {
		c.lease = clientv3.NoLease
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(c.lease))
	if err != nil {
		return nil, err
	}
	c.lease = session.Lease()

	if err := concurrency.NewElection(session, "/leader").Campaign(ctx, "proxy-1"); err != nil {
		session.Orphan()
		return nil, err
	}
	return session, nil
}

// startExampleEtcd starts an etcd on a free port.
func startExampleEtcd() (address string, stop func()) {
	dir, err := os.MkdirTemp("", "election")
	panicOn(err)

	anyPort := []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg := embed.NewConfig()
	cfg.Dir = dir
	cfg.LogLevel = "fatal"
	cfg.EnableGRPCGateway = false
	cfg.ListenClientUrls = anyPort
	cfg.AdvertiseClientUrls = anyPort
	cfg.ListenPeerUrls = anyPort
	cfg.AdvertisePeerUrls = anyPort
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)

	etcd, err := embed.StartEtcd(cfg)
	panicOn(err)
	<-etcd.Server.ReadyNotify()
	return etcd.Clients[0].Addr().String(), func() {
		etcd.Close()
		_ = os.RemoveAll(dir)
	}
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
