package embedded

import (
	"sync"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/backend"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// applier implements the apply failpoint, which delays or blocks the entries that a member applies. etcd needs the lock of the backend's
// batch transaction to apply an entry. While the failpoint is on, applier repeatedly holds that lock and releases it for a moment. An entry
// therefore waits at most for the delay, or until a hang is healed. Reads continue, as they do during a long compaction.
type applier struct {
	board *point.Board
	path  point.Path
	tx    backend.BatchTx
	held  *heldLock
	done  chan struct{}
	wg    sync.WaitGroup
}

// startApplier starts an applier for a server. It works until release is called.
func startApplier(b *point.Board, p point.Path, s *etcdserver.EtcdServer) *applier {
	a := &applier{board: b, path: p, tx: s.Backend().BatchTx(), held: newHeldLock(), done: make(chan struct{})}
	a.wg.Go(a.run)
	return a
}

// release stops the applier and blocks until it has released the lock.
func (a *applier) release() {
	close(a.done)
	a.wg.Wait()
}

func (a *applier) run() {
	for a.board.AwaitOn(a.done, a.path) == nil {
		decision := a.board.Decide(a.path)
		// This goroutine may win the mutex back once before Go hands it to etcd, so an entry can wait for two holds of half the delay.
		decision.Delay /= 2
		a.tx.LockOutsideApply()
		a.held.markHeld()
		err := a.board.Hold(a.done, a.path, decision)
		hangs := func() bool { return err == nil && a.board.Stops(a.path) }
		// If the failpoint was healed and then switched on again during the hold, keep the lock.
		for !a.held.releaseUnless(hangs) {
			err = a.board.Hold(a.done, a.path, point.Decision{Kind: point.Hang})
		}
		a.tx.Unlock()
	}
}
