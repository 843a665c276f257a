package guard

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Operators compact at the current revision and then defragment, which stops a member for seconds. After such a compaction, a watch that
// switches members must reread all its keys, while the stream that is already open can continue. So a large watch stays on its late member
// for as long as it may go without a successful probe.

// costlyRead is the size of a prefix, in bytes, from which a reader waits for a late member rather than reread all keys.
const costlyRead = 1_000_000

// shouldStay reports whether the reader should stay although it has a reason to leave, since only that avoids a costly read.
func (a *attachment) shouldStay(ctx context.Context, reason error) bool {
	isLate := errors.Is(reason, errQuarantined) || errors.As(reason, new(*StaleError))
	if !isLate || a.position.size < costlyRead {
		return false
	}

	if a.noProgress || a.healthyFor() <= 0 {
		return false
	}

	rereadsAnyway := a.mustRead || !a.canResumeAfter(reason)
	return !rereadsAnyway && a.isCompactedElsewhere(ctx)
}

// isCompactedElsewhere reports whether the other members have compacted the revision from which the reader would resume. The first
// answer counts, since another member may be stalled too.
func (a *attachment) isCompactedElsewhere(ctx context.Context) bool {
	pool := a.watch.client.pool
	timeout := a.watch.cfg.Options.ProbeTimeout
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var isCompacted atomic.Bool
	var reads sync.WaitGroup
	for _, m := range pool.others(a.member) {
		request := singleKey(a.watch.prefix)
		request.Revision = a.position.resumeRevision()
		reads.Go(func() {
			c, _, err := pool.client(ctx, m, timeout)
			if err == nil {
				_, err = c.readRanges(ctx, timeout, serializable, request)
			}

			if errors.Is(err, rpctypes.ErrCompacted) {
				isCompacted.Store(true)
			}
			if err == nil || isCompacted.Load() {
				cancel()
			}
		})
	}

	reads.Wait()
	return isCompacted.Load()
}

// stay keeps the reader on its member. It ignores the member's current quarantine, which another watch may have begun, and extends the
// grace period if one is running.
func (a *attachment) stay() {
	a.quarantineEnd, _ = a.watch.client.pool.status(a.member)
	if a.pending != nil {
		a.markUnproven()
		a.grace.Reset(a.healthyFor())
	}
}
