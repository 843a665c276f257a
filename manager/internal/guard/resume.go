package guard

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A reader that switches members resumes at its revision, unless canResumeAfter or mayHaveDiverged rules that out. A slow member is slow
// for all its clients, so if every switch meant a reread, all of them would read their keys at once.

// canResumeAfter reports whether the reader can keep its keys and revision after an attachment has ended with err.
func (r *reader) canResumeAfter(err error) bool {
	var stale *StaleError
	switch {
	case errors.Is(err, errDiffer), errors.Is(err, errMissed), errors.Is(err, ErrRevisionWentBack):
		return false
	case errors.As(err, new(*CompactedError)), errors.Is(err, rpctypes.ErrCompacted):
		return false
	case errors.As(err, &stale) && r.position.attached.progress >= stale.Shown:
		// The member's progress claims that it has sent the missing write, so it withheld the event. The next member may do the same.
		return false
	}

	// A small prefix that has gone too long without a successful probe is reread, which costs no more than a probe. Rereading skips the
	// events that are queued on a slow link, and reveals what a restore has changed.
	return !r.isSmall() || !r.isUnproven()
}

// isSmall reports whether the reader has few and small keys. Before its first read, that is unknown.
func (r *reader) isSmall() bool {
	p := r.position
	return p.reached > 0 && len(p.values) <= fewKeys && p.size <= comparedPerSecond
}

// expectsLargeRead reports whether the reader would begin with more than a small snapshot, if it attached now.
func (r *reader) expectsLargeRead() bool {
	return !r.isSmall() && (r.mustRead || r.isLongOutage())
}

// isLongOutage reports whether the reader has been without a probe for long enough that the cluster may have been restored.
func (r *reader) isLongOutage() bool {
	return time.Since(r.position.checked) > abandonAfter+r.watch.cfg.Options.ProbeInterval
}

// isUnproven reports whether the reader has gone too long without a probe that found nothing wrong.
func (r *reader) isUnproven() bool {
	if a := r.position.attached; a != nil && a.unproven {
		return true
	}
	return time.Since(r.position.checked) > r.watch.cfg.Options.unprovenAfter()
}

// mayHaveDiverged reports whether the server, whose history is h, may have had other keys than the reader at the reader's revision. A
// cluster can be restored and pass that revision again while a watch moves, and no event would show what was undone.
//
// It compares only the number of keys, which etcd counts in its index without loading a value. That misses some restores, so after an
// outage that is long enough for one, it assumes the worst.
func (r *reader) mayHaveDiverged(ctx context.Context, c *memberClient, h *history, timeout time.Duration) (bool, error) {
	if r.position.history != h || r.isLongOutage() {
		return true, nil
	}

	// Require a leader, as the watch does. Otherwise etcd would count the keys for every retry during an outage.
	ctx = clientv3.WithRequireLeader(ctx)
	key, end := keysUnder(r.watch.prefix)
	request := &pb.RangeRequest{Key: key, RangeEnd: end, Revision: r.position.resumeRevision(), CountOnly: true}
	txn, err := c.readRanges(ctx, timeout, serializable, request)
	if errors.Is(err, rpctypes.ErrFutureRev) {
		txn, err = c.readRanges(ctx, timeout, linearizable, request) // the member may just be behind
	}
	if IsAnswer(err) {
		// A future revision means a restore. Other errors, such as a compaction, will be reported when the watch is created.
		return errors.Is(err, rpctypes.ErrFutureRev), nil
	}
	if err != nil {
		return false, err
	}
	return txn.Responses[0].GetResponseRange().GetCount() != int64(len(r.position.values)), nil
}
