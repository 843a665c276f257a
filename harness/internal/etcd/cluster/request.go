package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// Do runs try with a direct client of a member, which bypasses all network faults, and retries until try succeeds. It begins with the
// leader, and then also uses the other members. It returns [ErrLeaseLost] if the request's lease is gone, and wraps the last attempt's
// error if ctx ends first. It gives up once a member has died without a fault. A failed attempt may still have taken effect.
func (c *Cluster) Do(ctx context.Context, try func(context.Context, engine.Direct) error) error {
	// Every second attempt goes to a follower, since the leader may carry out a request and be unable to answer. A new leader resets the
	// count, so that it gets the next attempt.
	var leader *Member
	var last error
	for tries := 0; ; tries++ {
		if now := c.currentLeader(); now != nil && now != leader {
			leader, tries = now, 0
		}
		if m := c.memberForAttempt(tries); m != nil {
			err := c.attempt(ctx, m, tries, try)
			switch {
			case err == nil:
				return nil
			case errors.Is(err, ErrLeaseLost), errors.Is(err, rpctypes.ErrLeaseNotFound):
				return ErrLeaseLost
			}
			last = err
		}
		pause := c.run.Timing().Heartbeat
		if errors.Is(rpctypes.Error(last), rpctypes.ErrNoSpace) {
			// Retry less often while the database is full: each refusal goes through raft, and costs etcd more than a write.
			pause = c.load.every
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			timer.Stop()
			if last != nil {
				return fmt.Errorf("cluster %s: %w, the last attempt: %w", c.name, ctx.Err(), last)
			}
			return fmt.Errorf("cluster %s: %w", c.name, ctx.Err())
		case <-timer.C:
		}
		if c.broken.Load() {
			return c.run.Cause()
		}
	}
}

// attempt makes attempt number n, counted from zero, through the member m. The first two attempts time out after half an election timeout,
// because the leader may be hung. But every short attempt would fail with a leader that is merely slow. So later timeouts double every
// second attempt, up to sixteen times the first, and those attempts are cancelled as soon as another member becomes the leader.
func (c *Cluster) attempt(ctx context.Context, m *Member, n int, try func(context.Context, engine.Direct) error) error {
	timeout := c.run.Timing().Election / 2
	if n < 2 {
		return m.attempt(ctx, timeout, try)
	}
	ctx, cancel := context.WithCancel(ctx)
	before := c.currentLeader()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer cancel()
		// Cancel the attempt when the leader changes. An error from PollUntil only means that the attempt is already over.
		_ = runstate.PollUntil(ctx, c.run.Timing().Heartbeat, func() bool { now := c.currentLeader(); return now != nil && now != before })
	}()
	err := m.attempt(ctx, timeout<<min(n/2, 4), try)
	cancel()
	<-ended
	return err
}

// memberForAttempt returns the member to use for attempt n: the leader for even n, and another running member for odd n. It returns nil
// while an election may be in progress. If there has been no visible leader for longer than an election takes, the leader may be a member
// that is still applying entries and does not serve yet, so the running members are tried in turn.
func (c *Cluster) memberForAttempt(n int) *Member {
	leader := c.currentLeader()
	hidden := leader == nil && time.Duration(n)*c.run.Timing().Heartbeat > c.run.Bounds().Election()
	if leader == nil && !hidden || leader != nil && n%2 == 0 {
		return leader
	}
	others := c.runningExcept(leader)
	if len(others) == 0 {
		return leader
	}
	return others[n/2%len(others)]
}

// attempt calls try with a direct client of the member and a context that ends after the timeout.
func (m *Member) attempt(ctx context.Context, timeout time.Duration, try func(context.Context, engine.Direct) error) error {
	d, err := m.Direct()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return try(ctx, d)
}

// mostApplied returns the running member with the highest applied index, and prefers the leader in a tie. It returns nil while there is no
// leader. The result need not be the leader, because a leader that applies entries slowly keeps its leadership.
func (c *Cluster) mostApplied() *Member {
	members, statuses := c.statuses()
	best, _ := majorityLeader(members, statuses)
	if best == nil {
		return nil
	}
	applied := statuses[slices.Index(members, best)].Applied
	for i, s := range statuses {
		if s.Up && s.Applied > applied {
			best, applied = members[i], s.Applied
		}
	}
	return best
}

// errLeaderless means that the cluster cannot be read right now.
var errLeaderless = errors.New("the cluster has no leader")

// Read reads from the member that has applied the most, bypassing all links. So a member that hangs or has fallen behind is used only if
// no other has newer data.
func Read(ctx context.Context, c *Cluster, try func(context.Context, engine.Direct) error) (from *Member, err error) {
	if from = c.mostApplied(); from == nil {
		return nil, errLeaderless
	}
	return from, from.attempt(ctx, c.run.Timing().Election/2, try)
}

// maxOps is how many operations etcd accepts in one transaction, by default.
const maxOps = 128

// IsEmpty reports whether a range has no key. It returns false if the cluster does not answer.
func IsEmpty(ctx context.Context, c *Cluster, r delivery.Range) bool {
	var found *clientv3.GetResponse
	_, err := Read(ctx, c, func(ctx context.Context, d engine.Direct) (err error) {
		end := cmp.Or(r.End, r.Key+"\x00") // an in-process server treats an empty end as unbounded
		found, err = d.Get(ctx, max(r.Key, "\x00"), clientv3.WithRange(end), clientv3.WithCountOnly(), clientv3.WithSerializable())
		return err
	})
	return err == nil && found.Count == 0
}

// Lookup reads keys from one member. It returns those that exist, with their values, and the names of the others.
func Lookup(ctx context.Context, c *Cluster, keys []string) (existing []*mvccpb.KeyValue, missing []string, err error) {
	if len(keys) == 0 {
		return nil, nil, nil
	}
	_, err = Read(ctx, c, func(ctx context.Context, d engine.Direct) error {
		existing, missing = nil, nil
		for some := range slices.Chunk(keys, maxOps) {
			var gets []clientv3.Op
			for _, key := range some {
				gets = append(gets, clientv3.OpGet(key, clientv3.WithSerializable()))
			}
			resp, err := d.Txn(ctx).Then(gets...).Commit()
			if err != nil {
				return err
			}
			for i, key := range some {
				found := resp.Responses[i].GetResponseRange().GetKvs()
				existing = append(existing, found...)
				if len(found) == 0 {
					missing = append(missing, key)
				}
			}
		}
		return nil
	})
	return existing, missing, err
}
