package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// block injects faults that keep requests from reaching etcd, and gives the incident the length of an outage.
func (i *incident) block(faults ...harness.Fault) (err error) {
	// Let any stream that has just been opened reach etcd first. Otherwise gRPC would retry the stream while holding a mutex, which stops
	// virtual time.
	time.Sleep(time.Microsecond)

	i.length = i.run.outageTime
	i.run.locked(func() { i.blocking = true })
	for _, f := range faults {
		err = errors.Join(err, i.inject(f))
	}
	return err
}

func outage(i *incident) error {
	var resets []harness.Fault
	for _, m := range i.cluster.Members() {
		resets = append(resets, fault.Reset(m))
	}
	return i.block(resets...)
}

func cutOff(i *incident) error { return i.block(fault.BlackholeManager(i.cluster, i.number)) }

// disconnect is like cutOff, but also closes the client's open connections. Otherwise events would wait in their buffers, and the watch
// would never notice a compaction.
func disconnect(i *incident) error {
	err := cutOff(i)
	for _, m := range i.cluster.Members() {
		requestsTo(i.cluster).Disconnect(i.number, m.Name())
	}
	return err
}

func compacting(begin func(*incident) error) func(*incident) error {
	return func(i *incident) error {
		i.compacts = true
		return begin(i)
	}
}

// compact compacts etcd's history. It first writes an unrelated key, so that even a watch that has missed no event cannot resume.
func compact(i *incident) error {
	_, err := requestsTo(i.cluster).Compact(context.Background())
	return err
}

func endWatches(i *incident) error {
	for _, w := range requestsTo(i.cluster).Watches() {
		w.End()
	}
	return nil
}

func compactWatches(i *incident) error {
	for _, w := range requestsTo(i.cluster).Watches() {
		_ = w.Compact(context.Background()) // fails if the client has closed the watch meanwhile
	}
	return nil
}

func revokeLeases(i *incident) error {
	i.run.NoteRevocation(i.cluster)
	return i.inject(fault.LoseLease(i.cluster))
}

// deleteKeys deletes all keys that have a lease, or only i.key if that is set, but leaves the leases alive. It counts as a lost lease,
// because a lock's holder loses the lock in the same way.
func deleteKeys(i *incident) error {
	if !hasLeasedKey(i.cluster) {
		i.run.noteResult(i.event, "there are none")
		return nil
	}
	i.run.locked(func() { i.run.leases.lost = true })
	if i.key == "" {
		return i.inject(fault.DeleteKeys(i.cluster))
	}

	i.run.noteResult(i.event, fmt.Sprintf("only %q", i.key))
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return i.cluster.Do(ctx, func(ctx context.Context, d harness.Direct) error {
		_, err := d.Delete(ctx, i.key)
		return err
	})
}

func hasLeasedKey(c *harness.Cluster) (found bool) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := c.Do(ctx, func(ctx context.Context, d harness.Direct) error {
		all, err := d.Get(ctx, "", clientv3.WithPrefix())
		found = err == nil && slices.ContainsFunc(all.Kvs, func(kv *mvccpb.KeyValue) bool { return kv.Lease != 0 })
		return err
	})
	return found && err == nil
}

// refuseWrites simulates an overloaded cluster, which rejects all writes. Lease renewals still succeed, because they do not go through
// raft.
func refuseWrites(i *incident) error {
	i.length = disruptionTime
	i.run.locked(func() { i.refusing = true })
	return nil
}

// halfOpen makes all open connections go silent for good. It suspends the time limits for 10 s, because gRPC sends no keepalive ping sooner
// than that.
func halfOpen(i *incident) (err error) {
	const shortestKeepalive = 10 * time.Second
	i.run.locked(func() { i.run.clock.excuseUntil(client{}, time.Now().Add(shortestKeepalive)) })
	i.length = i.run.outageTime
	i.lingers = true
	i.permanent = true
	for _, m := range i.cluster.Members() {
		err = errors.Join(err, i.inject(fault.HalfOpen(m)))
	}
	return err
}

// restart simulates what clients see of an etcd restart that lasts longer than their TTLs: an outage, after which each lease has its full
// TTL again, plus an election timeout. The members really stay up, so that the test's own requests, watches and leases are not disturbed,
// and the harness renews the clients' leases itself.
func restart(i *incident) error {
	r := i.run
	err := outage(i)
	var ids []int64
	r.locked(func() {
		ids = r.leases.knownIn(i.cluster)
		i.length = min(r.leases.longestTTL+2*time.Second, r.outageTime)
	})

	r.background.Go(func() {
		defer r.disturb(false)()
		var renewed time.Time
		for r.ctx.Err() == nil && (i.isActive() || r.isRedialing()) {
			if time.Since(renewed) >= time.Second {
				ids, _ = i.renew(ids)
				renewed = time.Now()
			}
			r.sleep(pollInterval)
		}

		ids, _ = i.renew(ids)
		r.note(&event{who: i.cluster.Name(), result: "the old leases have their full TTL again", important: true})
		// A new etcd leader extends each lease by an election timeout.
		r.sleep(r.env.World.Timing().Election)
		_, ttl := i.renew(ids)
		// Keep the time limits suspended for one more TTL, because a lease that its client has abandoned can block a lock until it expires.
		r.sleep(min(ttl, maxTTL))
	})
	return err
}

func (i *incident) isActive() bool {
	i.run.mu.Lock()
	defer i.run.mu.Unlock()
	return i.run.incident == i
}

// renew renews leases. It returns those that etcd still has, and the longest of their TTLs.
func (i *incident) renew(ids []int64) (alive []int64, longest time.Duration) {
	for _, id := range ids {
		err := i.cluster.Do(i.run.ctx, func(ctx context.Context, d harness.Direct) error {
			response, err := d.KeepAliveOnce(ctx, clientv3.LeaseID(id))
			if err == nil {
				longest = max(longest, time.Duration(response.TTL)*time.Second)
			}
			return err
		})
		if !errors.Is(err, harness.ErrLeaseLost) {
			alive = append(alive, id)
		}
	}
	return alive, longest
}
