package guard

import (
	"context"
	"time"
)

// After a probe, a reader requests progress, and its member has a grace period to report the probe's revision. A member that reports a
// lower revision is late. But switching members helps only if that member is at fault, and each switch adds load. So a reader stays on a
// late member for a while if the other reader is up to date. The grace period also grows with the network's latency, while the link is
// congested, and when all members are late.

// busyLink is how many bytes must arrive ahead of a response to show that a link has a queue.
const busyLink = 8 << 10

// pendingProbe is a probe whose revision the reader has not reached yet.
type pendingProbe struct {
	probe
	// lateAfter is when the probe's grace period would end without the extension in reader.slack.
	lateAfter time.Time
	// bytesBefore is how many bytes the member had sent when the grace period began. lastChance is true if the period cannot be extended
	// again.
	bytesBefore int64
	lastChance  bool
}

// evaluate checks a probe: either the reader has delivered everything, or it has the grace period to deliver the rest.
func (a *attachment) evaluate(p probe) {
	a.watch.update(nil, func(s *state) {
		switch {
		case !s.current(a.position):
			// The cluster was restored or replaced. The loop in follow notices that, and leaves the member.
		case a.pending != nil:
			// The grace period of an earlier probe is still running.
		case a.delivered(p):
			a.markProven(p.begun)
		case a.noProgress:
			// A proxy sends no progress responses, so nothing could ever prove a quiet watch. Trust the proxy, as a plain watch does.
			a.markProven(p.begun)
		default:
			a.startGrace(p)
		}
	})
}

func (a *attachment) startGrace(p probe) {
	o := a.watch.cfg.Options
	grace := 2 * (o.ProbeGrace + p.latency) // for the progress request, and for its response
	// On a new watch the progress request is delayed, because etcd drops it until the watch has caught up, which takes up to 100 ms.
	delay := min(o.ProbeGrace, o.ProgressInterval) - time.Since(a.created)
	a.stream.requestProgressAfter(delay)
	if time.Since(a.lateAt) > o.Quarantine {
		a.slack = 0
	}

	a.pending = &pendingProbe{probe: p, lateAfter: time.Now().Add(grace), bytesBefore: a.client.connections.received.Load()}
	a.grace.Reset(grace + a.slack)
}

// endGrace handles the end of the grace period, and fails if the reader should leave its member.
func (a *attachment) endGrace(ctx context.Context) error {
	if err := a.drain(); err != nil || a.pending == nil {
		return err
	}

	isBusy := a.client.busySince(a.pending.bytesBefore)
	hasAnswered := !a.progressAt.Before(a.pending.begun)
	switch {
	case isBusy && !a.pending.lastChance:
		a.extendGrace(ctx)
	case !isBusy && !hasAnswered:
		// Only the idle timeout decides when a member has been silent for too long. Until then the reader stays as healthy as it was,
		// because a member that does not answer progress requests may well deliver all events.
		if !a.unproven {
			a.watch.update(nil, func(*state) { a.markChecked(a.pending.begun) })
		}
		a.lateAt = time.Now()
		a.pending = nil
	case a.mayStillRecover() && a.otherHasDelivered():
		// The watch misses nothing, so give the member time to recover. Operators compact and then defragment, which stops a member for
		// seconds. A reader that moved then would find its revision compacted, and would have to reread all keys.
		a.pending = nil
	default:
		return a.staleError()
	}
	return nil
}

// extendGrace gives the reader more time because much data has arrived. A member that lags may send much data too, so a further extension
// requires that data is queued on the link.
func (a *attachment) extendGrace(ctx context.Context) {
	a.markUnproven()
	a.pending.bytesBefore = a.client.connections.received.Load()
	a.pending.lastChance = !a.client.hasQueue(ctx)
	a.grace.Reset(a.watch.cfg.Options.ProbeTimeout)
}

// mayStillRecover reports whether a late member gets more time. It does until the reader is unproven. A reader that has nowhere else to go
// returns to the same member, so each new attachment gets as much time as a silent one, or it would end at every probe.
func (a *attachment) mayStillRecover() bool {
	return a.healthyFor() > 0 || time.Since(a.created) < a.watch.cfg.Options.maxSilence()
}

// otherHasDelivered reports whether the other reader is attached, and has reached the revision of this reader's pending probe.
func (a *attachment) otherHasDelivered() bool {
	w := a.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	other := w.state.other(a.position).attached
	return other != nil && other.delivered(a.pending.probe)
}

// busySince reports whether at least busyLink bytes have arrived since the client's byte count was received.
func (c *memberClient) busySince(received int64) bool {
	return c.connections.received.Load()-received >= busyLink
}

// hasQueue reports whether the response to a ping has to wait behind data. Data that is merely in flight does not delay it.
func (c *memberClient) hasQueue(ctx context.Context) bool {
	begun, received := time.Now(), c.connections.received.Load()
	_, _ = c.ping(withStage(ctx, identifying), c.cfg.Options.ProbeTimeout)
	return c.busySince(received) && time.Since(begun) > time.Duration(c.fastest.Load())*5/4
}

// delivered reports whether the reader, or its member's progress, has reached a probe's revision. The caller holds the watch's lock.
func (a *attachment) delivered(p probe) bool {
	return max(a.position.reached, a.progress) >= p.revision
}

// clearPending drops the pending probe if the reader has now delivered what it showed. The caller holds the watch's lock.
func (a *attachment) clearPending() {
	if a.pending == nil || !a.delivered(a.pending.probe) {
		return
	}

	if time.Now().After(a.pending.lateAfter) {
		a.lateAt = time.Now()
	}
	a.markProven(a.pending.begun)
}

func (a *attachment) staleError() error {
	p := a.pending
	return &StaleError{Where: a.watch.where(a.member, p.begun), Witness: p.witness.endpoint, Seen: a.position.reached, Shown: p.revision}
}
