package trap

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// HoldWrite waits up to takeoverTimeout for the rival to take the lock, and then up to writeTimeout for the rival's own write.
const (
	takeoverTimeout = 30 * time.Second
	writeTimeout    = 5 * time.Second
)

// HoldWrite simulates a leader's write that arrives after the leader has lost its lock. It holds back the write and revokes the manager's
// leases. Once the rival has the lock and has made the same kind of write, it applies the held write. It does so even if the manager has
// canceled the request, since a request in flight cannot be recalled.
func (t *Trap) HoldWrite() {
	if t.run().Bare {
		t.holdUntilHealed()
		return
	}
	healed := t.untilHealed()
	t.catch(func(c rpc.Call) (any, error) {
		rival := 1 + t.Manager%2
		t.recordHit(c.Kind, "one %s was delayed until the rival had the lock", c.Phrase())
		t.revokeLeases(healed)
		if !t.awaitFor(healed, takeoverTimeout, func() bool { return t.leads(rival) }) {
			t.recordUntested("the rival did not take the lock")
			return c.Apply(c.Context)
		}
		since := t.run().Elapsed()
		t.awaitFor(healed, writeTimeout, func() bool {
			return slices.ContainsFunc(t.requests().Stats(), func(s rpc.Stats) bool {
				return s.Manager == rival && s.Kind == c.Kind && s.Succeeded > since
			})
		})
		keys := t.leasedKeys(healed, rival)
		response, err := c.Apply(context.WithoutCancel(c.Context))
		if revision := writtenAt(response); err == nil && revision > 0 {
			harm := t.findHarm(healed, keys, revision)
			t.run().Recorder.UpdateTrial(func(r *trial.Record) { r.Harm = harm })
		}
		return response, err
	})
}

// leads reports whether a manager claims a lock.
func (t *Trap) leads(manager int) bool {
	return runstate.FromRecord(t.run().Recorder.Of(manager), func(r *record.Record) bool {
		return r.Manager == manager && slices.ContainsFunc(r.Owned, func(o record.Ownership) bool { return r.OwnedUntil(o) >= r.End })
	})
}

// eachLease calls do for each lease of a manager, with the harness's own client. It ignores errors.
func (t *Trap) eachLease(ctx context.Context, manager int, do func(context.Context, engine.Direct, clientv3.LeaseID) error) {
	for _, l := range t.requests().Leases() {
		if l.Manager == manager { // the request fails only if the lease is gone, or ctx has ended
			_ = t.Cluster.Do(ctx, func(ctx context.Context, d engine.Direct) error { return do(ctx, d, clientv3.LeaseID(l.ID)) })
		}
	}
}

func (t *Trap) revokeLeases(ctx context.Context) {
	t.eachLease(ctx, t.Manager, func(ctx context.Context, d engine.Direct, id clientv3.LeaseID) error {
		return cluster.Revoke(ctx, t.Cluster, d, id)
	})
}

// leasedKeys returns the keys of a manager's leases.
func (t *Trap) leasedKeys(ctx context.Context, manager int) (keys [][]byte) {
	t.eachLease(ctx, manager, func(ctx context.Context, d engine.Direct, id clientv3.LeaseID) error {
		l, err := d.TimeToLive(ctx, id, clientv3.WithAttachedKeys())
		if err == nil {
			keys = append(keys, l.Keys...)
		}
		return err
	})
	return keys
}

// writtenAt returns the revision that a request has made, according to its response; zero if it has written nothing.
func writtenAt(response any) int64 {
	switch r := response.(type) {
	case *pb.PutResponse:
		return r.GetHeader().GetRevision()
	case *pb.DeleteRangeResponse:
		if r.GetDeleted() > 0 {
			return r.GetHeader().GetRevision()
		}
	case *pb.TxnResponse:
		if request.Wrote(r) {
			return r.GetHeader().GetRevision()
		}
	}
	return 0
}

// findHarm describes how the write at the given revision damaged one of the rival's keys, by deleting it or changing its lease. It returns
// "" if there was no damage.
func (t *Trap) findHarm(ctx context.Context, keys [][]byte, revision int64) (harm string) {
	for _, key := range keys {
		// if the read fails, assume no damage
		_, _ = cluster.Read(ctx, t.Cluster, func(ctx context.Context, d engine.Direct) error {
			at := func(revision int64) clientv3.Op { return clientv3.OpGet(string(key), clientv3.WithRev(revision)) }
			both, err := d.Txn(ctx).Then(at(revision-1), at(revision)).Commit()
			if err != nil {
				return err
			}
			switch before, after := both.Responses[0].GetResponseRange().GetKvs(), both.Responses[1].GetResponseRange().GetKvs(); {
			case len(before) == 0:
			case len(after) == 0:
				harm = "removed the rival's key " + format.Value(string(key))
			case after[0].GetLease() != before[0].GetLease():
				harm = "took " + format.Value(string(key)) + " from the rival's lease"
			}
			return nil
		})
	}
	return harm
}
