package tidb

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/guard"
)

// WaitCheckpointAdvance returns the checkpoint of a log backup task as soon as it is greater than current, which may be at once. It sends
// no request: the cluster's guarded watch read the key first, watches from the revision of that read, and switches members when necessary,
// even while no caller is waiting.
//
// It blocks until the checkpoint has advanced, ctx ends, or the cluster is no longer managed; a changed target does not end it. The errors
// are a [*WaitError], [*manager.NoClusterError] for a cluster that is not managed, and [manager.ErrClosed]. If the newest write of the key
// is not a valid checkpoint, the error is a [*MalformedError] at once. The watch continues, so the caller may wait again, but should pause
// first: an immediate call would find the same value.
//
// It is modeled on how TiDB BR waits for an upstream checkpoint (TiDB pull request 69047).
func (m *Manager) WaitCheckpointAdvance(ctx context.Context, cluster, task string, current uint64) (next uint64, err error) {
	for checkpoint, failure := range m.Checkpoints(ctx, cluster, task) {
		next, err = checkpoint.Value, failure
		if wait, ok := err.(*WaitError); ok {
			wait.Current = current
		}
		if err != nil || next > current {
			break
		}
	}
	return next, err
}

// Checkpoints yields a task's current checkpoint and then each advance, without repeats. If several advances arrive while the loop body
// runs, only the newest is yielded. Value may drop if the key was deleted and recreated, which changes Created, or if the cluster was
// restored from a backup, which changes History.
//
// The loop blocks between advances. For a write that is not a valid checkpoint it yields a [*MalformedError], once, and continues. After
// any other error it ends: a [*WaitError] if ctx ended or the cluster is no longer managed, a [*manager.NoClusterError] if it was not
// managed from the start. The caller may break the loop at any time: no goroutine runs for it.
func (m *Manager) Checkpoints(ctx context.Context, cluster, task string) iter.Seq2[Checkpoint, error] {
	return func(yield func(Checkpoint, error) bool) {
		f := &follower{manager: m, cluster: cluster, key: checkpointPrefix + task + checkpointSuffix, begun: time.Now()}
		var last Checkpoint
		var refused int64
		for {
			state, changed, err := f.poll(ctx)
			if err != nil {
				yield(Checkpoint{}, err)
				return
			}
			if now := state.valid; now != nil && (now.Created != last.Created || now.History != last.History || now.Value > last.Value) {
				last, f.current = *now, now.Value
				if !yield(last, nil) {
					return
				}
				continue
			}
			if state.malformed != nil && state.malformed.Revision != refused {
				refused = state.malformed.Revision
				if !yield(Checkpoint{}, state.malformed) {
					return
				}
				continue
			}
			if err := f.wait(ctx, changed); err != nil {
				yield(Checkpoint{}, err)
				return
			}
		}
	}
}

// follower follows a task through all views of its cluster.
type follower struct {
	manager      *Manager
	cluster, key string
	begun        time.Time
	// current is the checkpoint that was yielded last.
	current uint64
	// found is true once the cluster was managed. last is its latest view.
	found bool
	last  View
}

// poll returns the task's current state, and a channel that is closed when that may have changed.
func (f *follower) poll(ctx context.Context) (keyState[Checkpoint], <-chan struct{}, error) {
	// Take the channel before the view, so as not to miss a change or the cluster's removal.
	f.manager.mu.RLock()
	changed := f.manager.changed
	f.manager.mu.RUnlock()
	tenure, ok := f.manager.Tenure(f.cluster)
	if !ok {
		_, closed := f.manager.Cluster("") // fails only if the manager is closed
		switch {
		case f.found:
			return keyState[Checkpoint]{}, nil, f.waitError(&manager.ClusterGoneError{Cluster: f.cluster, Closed: closed != nil})
		case closed != nil:
			return keyState[Checkpoint]{}, nil, closed
		default:
			return keyState[Checkpoint]{}, nil, &manager.NoClusterError{Cluster: f.cluster}
		}
	}
	f.found = true
	f.last, _ = f.manager.viewInTenure(f.cluster, tenure)
	if ctx.Err() != nil {
		return keyState[Checkpoint]{}, nil, f.waitError(context.Cause(ctx))
	}
	return f.last.checkpoints[f.key], changed, nil
}

// wait blocks until changed is closed, and returns an error if ctx ends first.
func (f *follower) wait(ctx context.Context, changed <-chan struct{}) error {
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return f.waitError(context.Cause(ctx))
	}
}

func (f *follower) waitError(err error) error {
	wait := &WaitError{
		Where: guard.Where{Cluster: f.cluster, Key: f.key, Elapsed: time.Since(f.begun)}, Current: f.current, Err: err,
	}
	// Take the view again, since it may have changed during the wait.
	if now, ok := f.manager.View(f.cluster); ok {
		f.last = now
	}
	if last := f.last.Err; last != nil && !errors.Is(last, manager.ErrPending) {
		wait.Last = last
	}
	return wait
}
