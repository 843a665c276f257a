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

// shop creates its own key, and then follows its settings. The zero value has no bug.
type shop struct {
	returnsErrors     bool // no bug: it leaves a failed start to its supervisor
	waitsForOwnKey    bool // it takes an existing key for another instance's
	watchesFromNow    bool
	rereadsWhenSilent bool
	stopsAfter        string // the step whose failure ends it: "create", "read" or "watch"
	watchesFirst      bool   // no bug, unless it leaksWatch
	leaksWatch        bool   // it does not cancel its watch if the read fails
	ignoresCompaction bool
	serializable      bool // no bug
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

// follow reads and watches, and returns the step that has failed.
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

// publisher holds a lock, and meanwhile keeps withdrawing and publishing a key under its lease. With fenced, it withdraws only its own.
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

// jobs takes a new lease and a lock for each job, at irregular times, and keeps a watch only during the job.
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
			_ = session.Close() // if that fails, the lease expires
		}
		cancel()
	}
	return nil
}

// fallsBack watches until its first error, and polls from then on.
func fallsBack(ctx context.Context, client *clientv3.Client) error {
	for (shop{}).follow(ctx, client); ctx.Err() == nil; pause(ctx, 20*time.Second) {
		_, _ = attempt(ctx, func(ctx context.Context) (*clientv3.GetResponse, error) {
			return client.Get(ctx, "/shop/", clientv3.WithPrefix())
		})
	}
	return nil
}

// listens only wants the events from its start on, and reads nothing.
func listens(ctx context.Context, client *clientv3.Client) error {
	for ; ctx.Err() == nil; pause(ctx, time.Second) {
		for range client.Watch(clientv3.WithRequireLeader(ctx), "/shop/", clientv3.WithPrefix()) {
		}
	}
	return nil
}
