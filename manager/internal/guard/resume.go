package guard

import (
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// A reader that switches members resumes at its revision whenever it can. A slow member is slow for all its clients, so if every switch
// meant a reread, all of them would read their keys at once.

// A prefix is small if it has at most this many keys and bytes.
const fewKeys, fewBytes = 100, 50_000

// canResumeAfter reports whether a reader can keep its keys and revision after an attachment has ended with err.
func canResumeAfter(err error) bool {
	return !isCompaction(err) && !errors.Is(err, errDiffer) && !errors.Is(err, ErrRevisionWentBack)
}

func isCompaction(err error) bool {
	return errors.As(err, new(*CompactedError)) || errors.Is(err, rpctypes.ErrCompacted)
}

// needsRead reports whether the reader must read a snapshot before it can watch a server whose history is h.
//
// That includes the first reader to return after a long outage. In that time, the cluster can be restored from a backup and pass the
// reader's revision again, and no event would show what was undone. The other reader can then resume, because it is compared with the
// first.
//
// An outage is a time in which no probe succeeds and no event brings a new write. Progress responses do not count, because a stale member
// keeps sending them while the rest of its cluster is restored.
func (r *reader) needsRead(h *history) bool {
	w := r.watch
	w.mu.Lock()
	defer w.mu.Unlock()

	limit := abandonAfter + w.cfg.Options.ProofInterval()
	other := w.state.other(r.position)
	wasLongOutage := min(time.Since(r.position.checked), time.Since(other.checked), time.Since(w.state.advanced)) > limit
	return r.mustRead || r.position.history != h || wasLongOutage
}

// expectsLargeRead reports whether the reader would begin with more than a small snapshot, if it attached now. Until the watch has read its
// keys, their size is unknown.
func (r *reader) expectsLargeRead() bool {
	w := r.watch
	if !r.needsRead(w.client.pool.history.Load()) {
		return false
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	shown := w.state.ahead
	isSmall := len(shown.values) <= fewKeys && shown.size <= fewBytes
	return shown.reached == 0 || !isSmall
}
