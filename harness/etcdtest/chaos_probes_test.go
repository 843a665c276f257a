package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

// probe is a function that sends requests to a cluster and returns a description of the results, for a test to compare.
type probe func(context.Context, *etcdtest.Cluster) string

func roughlySince(began time.Time) time.Duration {
	return time.Since(began).Round(100 * time.Millisecond)
}

// shortRead makes a serializable read with a deadline of 1 s. Such a read needs only the member that receives it.
func shortRead(ctx context.Context, client *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := client.Get(ctx, "/k", clientv3.WithSerializable())
	return err
}

// nextResponse describes the next response on a watch, or returns "nothing" if none arrives within 15 s.
func nextResponse(watch clientv3.WatchChan) string {
	began := time.Now()
	select {
	case response, open := <-watch:
		switch {
		case !open:
			return "closed"
		case response.Err() != nil:
			return response.Err().Error()
		case response.IsProgressNotify():
			return "progress"
		}
		return fmt.Sprint("an event after ", roughlySince(began))
	case <-time.After(15 * time.Second):
		return "nothing"
	}
}

// leaseKey grants a lease through client and puts key under that lease. The put uses the direct client, so no fault can hit it.
func leaseKey(ctx context.Context, etcd *etcdtest.Cluster, client *clientv3.Client, key string, ttl int64) clientv3.LeaseID {
	lease := must(client.Grant(ctx, ttl)).ID
	must(etcd.DirectClient().Put(ctx, key, "v", clientv3.WithLease(lease)))
	return lease
}

func membersUp(ctx context.Context, etcd *etcdtest.Cluster) (count int) {
	for _, m := range etcd.Cluster().Members() {
		if shortRead(ctx, etcd.Client(m)) == nil {
			count++
		}
	}
	return count
}

func probeWrite(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	events := etcd.DirectClient().Watch(ctx, "/k")
	began := time.Now()
	answer := make(chan string)
	go func() {
		_, err := client.Put(ctx, "/k", "v")
		answer <- fmt.Sprintf("answered after %v: %v", roughlySince(began), err)
	}()

	if nextResponse(events) == "nothing" {
		return "not applied, " + <-answer
	}
	applied := roughlySince(began)
	return fmt.Sprintf("applied after %v, %s", applied, <-answer)
}

func probeShortRead(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	began := time.Now()
	err := shortRead(ctx, client)
	return fmt.Sprintf("after %v: %v", roughlySince(began), err)
}

func probeRole(ctx context.Context, etcd *etcdtest.Cluster) string {
	_, err := etcd.Client().RoleAdd(ctx, "shop")
	return fmt.Sprintf("roles: %v, %v", must(etcd.DirectClient().RoleList(ctx)).Roles, err)
}

func probeTwoWrites(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	_, _ = client.Put(ctx, "/k", "first")
	time.Sleep(time.Second)
	must(client.Put(ctx, "/k", "second"))
	return fmt.Sprintf("the %s write wins", etcd.Get("/k"))
}

func probeLaterWrites(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	_, _ = client.Put(ctx, "/k", "v")
	time.Sleep(19 * time.Second)
	must(client.Get(ctx, "/k"))
	must(etcd.DirectClient().Put(ctx, "/k", "v"))
	_, during := client.Put(ctx, "/k", "v")

	time.Sleep(2 * time.Second)
	_, after := client.Put(ctx, "/k", "v")
	return fmt.Sprintf("after 19s: %v; after 21s: %v", during, after)
}

func probeWatch(ctx context.Context, etcd *etcdtest.Cluster) string {
	watch := etcd.Client().Watch(clientv3.WithRequireLeader(ctx), "/k")
	etcd.Put("/k", "v")
	return nextResponse(watch)
}

func probeHistory(ctx context.Context, etcd *etcdtest.Cluster) string {
	put := must(etcd.DirectClient().Put(ctx, "/k", "v"))
	_, err := etcd.Client().Get(ctx, "/k", clientv3.WithRev(put.Header.Revision))
	return fmt.Sprint(err)
}

func probeNotifications(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	plain := client.Watch(ctx, "/k")
	notified := client.Watch(ctx, "/k", clientv3.WithProgressNotify())
	etcd.Put("/other", "v")
	return fmt.Sprintf("plain: %s; with WithProgressNotify: %s", nextResponse(plain), nextResponse(notified))
}

func probeRenewal(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	lease := must(client.Grant(ctx, 10)).ID
	must(client.KeepAliveOnce(ctx, lease))

	began := time.Now()
	gone := must(client.KeepAliveOnce(ctx, lease)).TTL - must(client.TimeToLive(ctx, lease)).TTL
	return fmt.Sprintf("answered after %v, with %ds of the TTL gone", roughlySince(began), gone)
}

func probeLeasedKey(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	_, err := client.KeepAliveOnce(ctx, leaseKey(ctx, etcd, client, "/k", 10))
	return fmt.Sprintf("lease: %t, key: %t", err == nil, etcd.Get("/k") != "")
}

// probeOldLeases creates three keys with leases, renews one lease twice, and lists the keys that remain. After a fault it also requires
// that the limit of Eventually does not count the time that the longest lease needs to expire.
func probeOldLeases(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	renewed := leaseKey(ctx, etcd, client, "/renewed", 10)
	leaseKey(ctx, etcd, etcd.Instance(2).Client(), "/young", 5)
	leaseKey(ctx, etcd, etcd.DirectClient(), "/test", 5)
	timer := must(client.Grant(ctx, 30)).ID

	must(client.KeepAliveOnce(ctx, renewed))
	_, _ = client.KeepAliveOnce(ctx, renewed)
	must(client.Get(ctx, "/k")) // This read blocks until the client is connected again.
	left := slices.Sorted(maps.Keys(etcd.List("/")))

	if etcd.Faulted() {
		direct := etcd.DirectClient()
		etcd.Eventually(2*time.Second, func() bool { return must(direct.TimeToLive(ctx, timer)).TTL < 0 })
	}
	return fmt.Sprint("left: ", left)
}

// probeLeaseEnd renews a lease of 10 s twice, so that a fault can hit the second renewal. It reports how long the lease lasts from the
// moment at which etcd serves the client again.
func probeLeaseEnd(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	lease := leaseKey(ctx, etcd, client, "/k", 10)
	must(client.KeepAliveOnce(ctx, lease))
	short, cancel := context.WithTimeout(ctx, time.Second) // The deadline keeps clientv3 from repeating the renewal after an outage.
	defer cancel()
	_, _ = client.KeepAliveOnce(short, lease)
	must(client.Get(ctx, "/k")) // This read blocks until the client is connected again.

	served := time.Now()
	<-etcd.DirectClient().Watch(ctx, "/k")
	return fmt.Sprint("the lease ends after ", time.Since(served).Truncate(time.Second)) // etcd looks for expired leases twice a second
}

// probeOutage reports which of two instances etcd serves just before the end of a fault of 70 s, whether the first instance is connected
// then, and whether etcd has been compacted afterwards. It requires that the first instance recovers.
func probeOutage(ctx context.Context, etcd *etcdtest.Cluster) string {
	first := etcd.Client()
	go first.Watch(ctx, "/k")
	time.Sleep(time.Millisecond)
	_ = shortRead(ctx, first)
	time.Sleep(66 * time.Second)

	var served []int
	for i, client := range []*clientv3.Client{first, etcd.Instance(2).Client()} {
		if shortRead(ctx, client) == nil {
			served = append(served, i+1)
		}
	}
	connected := first.ActiveConnection().GetState() == connectivity.Ready

	time.Sleep(4 * time.Second)
	_, err := etcd.DirectClient().Get(ctx, "/k", clientv3.WithRev(1))
	etcd.Await(time.Second, func() error { return shortRead(ctx, first) })
	return fmt.Sprintf("served: %v, connected: %t, compacted: %t", served, connected, errors.Is(err, rpctypes.ErrCompacted))
}

func probeConnections(ctx context.Context, etcd *etcdtest.Cluster) string {
	old := etcd.Client()
	_ = shortRead(ctx, old)
	time.Sleep(80 * time.Second)
	return fmt.Sprintf("old: %t, new: %t", shortRead(ctx, old) == nil, shortRead(ctx, etcd.Client()) == nil)
}

func probeLeader(ctx context.Context, etcd *etcdtest.Cluster) string {
	leader := etcd.Leader()
	_ = shortRead(ctx, etcd.Client())
	etcd.Put("/k", "v")
	return fmt.Sprintf("new leader: %t, members up: %d", etcd.Leader() != leader, membersUp(ctx, etcd))
}

func probeQuorum(ctx context.Context, etcd *etcdtest.Cluster) string {
	began := time.Now()
	up := membersUp(ctx, etcd)
	etcd.Put("/k", "v")
	return fmt.Sprintf("members up: %d, writable within 19s: %t", up, time.Since(began) < 19*time.Second)
}

func probeWatchedMember(ctx context.Context, etcd *etcdtest.Cluster) string {
	etcd.Leader()
	client := etcd.Client(etcd.Cluster().Followers()[0])
	client.Watch(ctx, "/k")
	etcd.Put("/k", "v")
	time.Sleep(5 * time.Second)

	began := time.Now()
	must(client.Put(ctx, "/k", "v"))
	isSlow := time.Since(began) >= 400*time.Millisecond
	return fmt.Sprintf("leads: %t, a write is slow: %t", etcd.Watched() == etcd.Leader(), isSlow)
}

func probeSilentWatch(ctx context.Context, etcd *etcdtest.Cluster) string {
	direct := etcd.DirectClient()
	before := must(direct.Get(ctx, "/k")).Header.RaftTerm
	watch := etcd.Client(etcd.Cluster().Followers()[0]).Watch(clientv3.WithRequireLeader(ctx), "/k")
	etcd.Put("/k", "v")
	after := must(direct.Get(ctx, "/k")).Header.RaftTerm
	return fmt.Sprintf("new term: %t, the watch gets %s", after > before, nextResponse(watch))
}

// probeWatchWithLeader describes the next response on a watch that requires a leader. An isolated member ends such a watch, whereas a hung
// member would keep it open.
func probeWatchWithLeader(ctx context.Context, etcd *etcdtest.Cluster) string {
	watch := etcd.Client(etcd.Leader()).Watch(clientv3.WithRequireLeader(ctx), "/k")
	etcd.Put("/k", "v")
	time.Sleep(10 * time.Second) // in virtual time: etcd ends the watch after three election timeouts without a leader
	return nextResponse(watch)
}

func probeStaleRead(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client(etcd.Leader())
	_ = shortRead(ctx, client)
	etcd.Put("/k", "v")
	time.Sleep(time.Second)
	return fmt.Sprint(must(client.Get(ctx, "/k", clientv3.WithSerializable())).Count, " keys")
}

func probeProgressRequest(ctx context.Context, etcd *etcdtest.Cluster) string {
	client := etcd.Client()
	watch := client.Watch(ctx, "/k")
	etcd.Put("/k", "v")
	<-watch
	if err := client.RequestProgress(ctx); err != nil {
		return err.Error()
	}
	return nextResponse(watch)
}
