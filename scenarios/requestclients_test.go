package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
)

// shop is a client that creates its own key, and then reads and watches its settings. The zero value has no bug.
type shop struct {
	returnsErrors     bool // Not a bug: the client exits after a failed start, to be restarted.
	waitsForOwnKey    bool // Bug: the client assumes that an existing key is another instance's.
	watchesFromNow    bool
	rereadsWhenSilent bool
	stopsAfter        string // Bug: the client gives up if this step fails: "create", "read" or "watch".
	watchesFirst      bool   // The client watches before it reads, which is a bug only with leaksWatch.
	leaksWatch        bool   // Bug: the client does not cancel its watch if the read fails.
	ignoresCompaction bool
	serializable      bool // Not a bug: the client's reads are serializable.
}

func (s shop) candidate() harness.Candidate {
	return harness.NewClient("shop", s.run, harness.Keys(map[string]string{"/shop/currency": "EUR", "/shop/limit": "17"}))
}

func (s shop) run(ctx context.Context, client *clientv3.Client) error {
	for err := s.create(ctx, client); err != nil && ctx.Err() == nil; err = s.create(ctx, client) {
		if s.returnsErrors {
			return err
		}
		if s.stopsAfter == "create" {
			<-ctx.Done()
		}
		pause(ctx, time.Second)
	}
	for ; ctx.Err() == nil; pause(ctx, time.Second) {
		if s.follow(ctx, client) == s.stopsAfter {
			<-ctx.Done()
		}
	}
	return nil
}

func (s shop) create(ctx context.Context, client *clientv3.Client) error {
	response, err := attempt(ctx, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		return client.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision("/owner"), "=", 0)).Then(clientv3.OpPut("/owner", "me")).Commit()
	})
	if err == nil && !response.Succeeded && s.waitsForOwnKey {
		return errors.New("the key exists")
	}
	return err
}

// follow reads the settings and watches them until something goes wrong. It returns why it stopped: "read", "watch" or "silence".
func (s shop) follow(parent context.Context, client *clientv3.Client) (step string) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	var events clientv3.WatchChan
	if s.leaksWatch {
		ctx = parent
	}
	if s.watchesFirst {
		events = client.Watch(ctx, "/shop/", clientv3.WithPrefix())
	}
	read, err := attempt(ctx, func(ctx context.Context) (*clientv3.GetResponse, error) {
		if s.serializable {
			return client.Get(ctx, "/shop/", clientv3.WithPrefix(), clientv3.WithSerializable())
		}
		return client.Get(ctx, "/shop/", clientv3.WithPrefix())
	})
	if err != nil {
		return "read"
	}
	from := read.Header.Revision + 1
	if s.watchesFromNow {
		from = 0
	}
	for ; ctx.Err() == nil; events = nil {
		if events == nil {
			events = client.Watch(clientv3.WithRequireLeader(ctx), "/shop/", clientv3.WithPrefix(), clientv3.WithRev(from))
		}
		if compacted, silent := s.drain(events); silent {
			return "silence"
		} else if !compacted || !s.ignoresCompaction {
			break
		}
		pause(ctx, time.Second)
	}
	return "watch"
}

func (s shop) drain(events clientv3.WatchChan) (compacted, silent bool) {
	for {
		var silence <-chan time.Time
		if s.rereadsWhenSilent {
			silence = time.After(4 * time.Second)
		}
		select {
		case response, open := <-events:
			if !open || response.Err() != nil {
				return response.CompactRevision > 0, false
			}
		case <-silence:
			return false, true
		}
	}
}

// publisher returns a client that takes a lock, and then repeatedly deletes the key /primary and puts it again under its lease. If fenced
// is true, the client deletes the key only if the key has the client's own lease.
func publisher(fenced bool) harness.Candidate {
	own := func(ctx context.Context, client *clientv3.Client, l harness.Lock, owns func(bool)) error {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
		if err != nil {
			return err
		}
		defer session.Close()
		if err := concurrency.NewMutex(session, strings.TrimSuffix(l.Prefix, "/")).Lock(ctx); err != nil {
			return err
		}
		owns(true)
		for {
			var mine []clientv3.Cmp
			if fenced {
				mine = append(mine, clientv3.Compare(clientv3.LeaseValue("/primary"), "=", session.Lease()))
			}
			withdraw := func(ctx context.Context) (*clientv3.TxnResponse, error) {
				return client.Txn(ctx).If(mine...).Then(clientv3.OpDelete("/primary")).Commit()
			}
			if _, err := attempt(ctx, withdraw); err != nil {
				return err
			}
			if _, err := client.Put(ctx, "/primary", "me", clientv3.WithLease(session.Lease())); err != nil {
				return err
			}
			pause(ctx, 3*time.Second)
		}
	}
	c := harness.NewOwner("publisher", harness.Mirror{Own: own}, oneLock())
	c.Timing = func(bound.Manager) bound.Manager { return bound.Manager{LeaseTTL: 10 * time.Second} }
	return c
}

func oneLock() *harness.Workload {
	w := harness.Keys(nil)
	w.SetLocks(harness.Lock{Subject: harness.Subject{Name: "primary"}, Prefix: "/lock/"})
	return w
}

// jobs is client code that runs jobs at irregular times. For each job it takes a new lease and a lock, and opens a watch that ends with the
// job.
func jobs(ctx context.Context, client *clientv3.Client) error {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { _ = shop{}.run(ctx, client) })
	for random := rand.New(rand.NewPCG(1, 2)); ctx.Err() == nil; pause(ctx, time.Duration(random.IntN(3000))*time.Millisecond) {
		job, cancel := context.WithTimeout(ctx, 2*time.Second)
		if session, err := concurrency.NewSession(client, concurrency.WithTTL(20)); err == nil {
			client.Watch(job, fmt.Sprint("/jobs/", random.Uint64()))
			if concurrency.NewMutex(session, "/jobs/lock").Lock(job) == nil {
				pause(job, time.Second)
			}
			_ = session.Close() // If Close cannot revoke the lease, the lease expires.
		}
		cancel()
	}
	return nil
}

// fallsBack is client code that watches its keys until the first error, and polls them every 20 s from then on.
func fallsBack(ctx context.Context, client *clientv3.Client) error {
	for (shop{}).follow(ctx, client); ctx.Err() == nil; pause(ctx, 20*time.Second) {
		_, _ = attempt(ctx, func(ctx context.Context) (*clientv3.GetResponse, error) {
			return client.Get(ctx, "/shop/", clientv3.WithPrefix())
		})
	}
	return nil
}

// listens is client code that only watches for new events, and never reads its keys.
func listens(ctx context.Context, client *clientv3.Client) error {
	for ; ctx.Err() == nil; pause(ctx, time.Second) {
		for range client.Watch(clientv3.WithRequireLeader(ctx), "/shop/", clientv3.WithPrefix()) {
		}
	}
	return nil
}
