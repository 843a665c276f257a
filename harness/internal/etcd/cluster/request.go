package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
)

// Ask sends a request from the harness to the cluster, bypassing the links. It tries the leader, then other members, until an attempt
// succeeds. It returns [ErrLeaseLost] if the lease is gone, and wraps the last attempt's error if ctx ends first. It gives up once a
// member has died without a fault. A failed attempt may still have taken effect.
func (c *Cluster) Ask(ctx context.Context, try func(context.Context, engine.Direct) error) error {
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
			pause = c.load.every // each refusal goes through raft, and costs etcd more than a write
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

// attempt makes attempt number n, counted from zero, through a member. The first two have a timeout of half an election timeout, since the
// leader may be hung. But a leader may also be slow, and then every short attempt fails. So the timeout of later attempts grows, up to
// sixteen times as much; they end early when another member becomes leader.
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
		// the attempt is over
		_ = run.PollUntil(ctx, c.run.Timing().Heartbeat, func() bool { now := c.currentLeader(); return now != nil && now != before })
	}()
	err := m.attempt(ctx, timeout<<min(n/2, 4), try)
	cancel()
	<-ended
	return err
}

// memberForAttempt returns the member through which attempt n is made; nil if there is no leader. If no leader has been seen for longer
// than an election takes, the leader may be a member that runs but does not serve yet, because it must apply entries first. Then the other
// members are tried.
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

// mostApplied returns the member that has applied the most, the leader if several have; nil while there is no leader. It may be another
// member than the leader, since a leader that applies late stays leader.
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
		end := cmp.Or(r.End, r.Key+"\x00") // an in-process server takes an empty end for no end at all
		found, err = d.Get(ctx, max(r.Key, "\x00"), clientv3.WithRange(end), clientv3.WithCountOnly(), clientv3.WithSerializable())
		return err
	})
	return err == nil && found.Count == 0
}

// Missing returns the keys that do not exist in the cluster.
func Missing(ctx context.Context, c *Cluster, keys []string) (missing []string, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	_, err = Read(ctx, c, func(ctx context.Context, d engine.Direct) error {
		for some := range slices.Chunk(keys, maxOps) {
			var gets []clientv3.Op
			for _, key := range some {
				gets = append(gets, clientv3.OpGet(key, clientv3.WithCountOnly(), clientv3.WithSerializable()))
			}
			resp, err := d.Txn(ctx).Then(gets...).Commit()
			if err != nil {
				return err
			}
			for i, key := range some {
				if resp.Responses[i].GetResponseRange().GetCount() == 0 {
					missing = append(missing, key)
				}
			}
		}
		return nil
	})
	return missing, err
}
