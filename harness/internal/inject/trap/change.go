package trap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// gap is the state of ChangeAfterRead, which changes a key in the gap between a client's read and its watch. lock is a channel and not a
// mutex, because it is held during waits, and blocking on a mutex would stop virtual time.
type gap struct {
	*Trap
	lock chan struct{}

	reads   int
	remove  func() bool // removes the trap for the next read
	resume  func()      // resumes the workload
	changed record.Commit
	err     error
}

const (
	// maxReads is after how many reads the trap changes a key. A client may read several times before it watches, and only a change after
	// the last read tests it.
	maxReads = 3
	// watchTimeout is how soon after the change the client must open its watch. Otherwise the trial has tested nothing.
	watchTimeout = 15 * time.Second
)

// ChangeAfterRead tests for an update that is lost between a read and the following watch. It holds back the response to the read until the
// workload has changed one of its keys, and then stops the workload permanently. The trap ends when the manager watches that key.
//
// If busy is set, the trap then keeps writing another key in the watched range. Otherwise a client that rereads its keys after a silence
// would hide the bug.
func (t *Trap) ChangeAfterRead(busy bool) {
	if t.run().Bare {
		t.holdUntilHealed()
		return
	}
	g, healed := &gap{Trap: t, lock: make(chan struct{}, 1), resume: func() {}}, t.untilHealed()
	// Pause the workload for one interval first. It then writes as soon as it resumes, so the read is hardly delayed.
	interval := t.run().Timing().Load
	_ = t.run().Sleep(interval) // fails only if the run is over, which also ends the trap
	if resume, err := t.Cluster.TryPauseLoad(); err == nil {
		g.resume = resume
	}
	if t.run().Timing().Virtual() {
		interval *= 20 // waiting is free here, and some workloads write rarely
	}
	_ = t.run().Sleep(interval)
	g.locked(func() { g.catchRead(healed) })
	t.background(func(ctx context.Context) {
		var watched request.Request
		var changed record.Commit
		var err error
		if !t.await(ctx, func() bool {
			g.locked(func() { changed, err = g.changed, g.err })
			if changed.Key == "" || err != nil {
				return err != nil
			}
			if t.run().Elapsed() > changed.At+watchTimeout {
				err = fmt.Errorf("no watch of %s followed the read", format.Value(changed.Key))
			}
			return err != nil || slices.ContainsFunc(t.requests().Watches(), func(w *rpc.Watch) bool {
				watched = w.Request()
				return w.Manager == t.Manager && watched.Keys.Has(changed.Key)
			})
		}) {
			err = fmt.Errorf("client %d made no %s", t.Manager, t.Kind.Phrase())
		}
		g.locked(func() { g.remove() })
		event := "%s changed between its read and its watch of %s"
		if busy && err == nil {
			err, event = t.keepBusy(ctx, watched.Keys, changed.Key), "%s changed between its read and its watch of the busy range %s"
		}
		if err != nil {
			t.recordUntested("%v", err)
			return
		}
		t.recordHit(t.Kind, event, format.Value(changed.Key), watched.Key)
		t.run().Recorder.UpdateTrial(func(r *trial.Record) {
			r.Changed, r.ChangedAt = delivery.Write{Key: changed.Key, Revision: changed.Revision, Begun: changed.Begun}, changed.At
		})
	})
}

func (g *gap) locked(f func()) {
	g.lock <- struct{}{}
	defer func() { <-g.lock }()
	f()
}

// catchRead sets the trap for the next read. The caller holds the lock.
func (g *gap) catchRead(ctx context.Context) {
	g.remove = g.requests().Trap(g.Manager, g.Kind, func(c rpc.Call) (response any, err error) {
		g.locked(func() {
			if response, err = c.Apply(c.Context); err == nil {
				g.changed, g.err = g.changeOnce(ctx, c.Keys)
			}
			if c.Context.Err() != nil {
				g.err = errors.New("the client gave up its read before a key had changed")
			}
			if g.reads++; g.reads < maxReads && g.err == nil {
				g.catchRead(ctx)
			}
		})
		return response, err
	})
}

// changeOnce resumes the workload until it writes a key in the range, and then stops it again. It returns the workload's last write in that
// range.
func (g *gap) changeOnce(ctx context.Context, keys delivery.Range) (changed record.Commit, err error) {
	since := g.run().Elapsed()
	g.resume()
	findChange := func() bool {
		return runstate.FromRecord(g.run().Recorder, func(r *record.Record) bool {
			for _, c := range slices.Backward(r.Commits) {
				if c.Cluster == g.Cluster.Name() && c.Begun >= since && c.Key != "" && keys.Has(c.Key) {
					changed = c
					return true
				}
			}
			return false
		})
	}
	if !g.awaitFor(ctx, 3*g.run().Timing().Load, findChange) { // a longer wait would make the read time out
		return changed, fmt.Errorf("no key of %s was written in time", keys)
	}
	resume, err := g.Cluster.TryPauseLoad()
	if err == nil {
		g.resume = resume
		findChange()
	}
	return changed, err
}

// keepBusy starts to rewrite one key in the range with its current value, until ctx ends. It picks a key other than changed.
func (t *Trap) keepBusy(ctx context.Context, keys delivery.Range, changed string) error {
	var other string
	if keys.End != "" {
		err := t.Cluster.Do(ctx, func(ctx context.Context, d engine.Direct) error {
			some, err := d.Get(ctx, max(keys.Key, "\x00"), clientv3.WithRange(keys.End), clientv3.WithKeysOnly(), clientv3.WithLimit(100))
			if err != nil {
				return err
			}
			own := t.run().Recorder.Written(t.Cluster.Name())
			for _, kv := range some.Kvs {
				key := string(kv.GetKey())
				if _, isOwn := own[key]; key != changed && !isOwn && !cluster.IsReserved(key) {
					other = key
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("list the keys of %s: %w", keys, err)
		}
	}
	if other == "" {
		return errors.New(trial.NoOtherKey)
	}
	t.run().Go(func(context.Context) {
		runstate.Poll(ctx, t.run().Timing().Load, func() {
			_ = t.Cluster.Do(ctx, func(ctx context.Context, d engine.Direct) error {
				_, err := d.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(other), ">", 0)).
					Then(clientv3.OpPut(other, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease())).Commit()
				return err
			})
		})
	})
	return nil
}
