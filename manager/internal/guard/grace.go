package guard

import (
	"context"
	"errors"
	"time"
)

// When a probe shows a change that a reader has not received, the reader gets a grace period to catch up. After that, its member counts as
// stale. But switching members helps only if that member is at fault, and each switch adds load. So the grace period grows with the
// network's latency, while the link is congested, and when all members are late.

// busyLink is how many bytes must arrive ahead of a response to show that a link has a queue.
const busyLink = 8 << 10

// pendingProbe is a probe whose result the reader has not delivered yet.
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
func (a *attachment) evaluate(ctx context.Context, p probe) (err error) {
	if p.brief {
		a.isRarelyCompared = true
	} else {
		a.wasCompared.Store(true)
		// Decide now whether resuming would skip a write, because the reader may leave the member at any time, for example when another
		// watch quarantines it.
		a.mustRead = a.position.wouldSkip(p.result)
	}

	a.watch.update(nil, func(s *state) {
		switch {
		case !s.current(a.position):
			// The cluster was restored or replaced. The loop in follow notices that, and leaves the member.
		case !p.brief && !a.position.compare(p.result):
			err = &OpError{Where: a.watch.where(a.member, p.begun), Op: "probe watch", Err: errMissed}
		case a.pending != nil && !(a.pending.brief && a.noProgress):
			// The grace period of an earlier probe is still running.
		case a.delivered(p):
			a.markProven(p.begun)
			if a.position.reached == p.since && !p.brief {
				// The prefix did not change between the two revisions.
				a.position.reached = p.at
			}
		case p.brief && a.noProgress:
			// A proxy sends no progress responses, so set no deadline. Only a later event or a full comparison can show that the reader is
			// up to date.
			a.pending = &pendingProbe{probe: p}
			a.markChecked(p.begun)
		default:
			a.startGrace(ctx, p)
		}
	})
	return err
}

func (a *attachment) startGrace(ctx context.Context, p probe) {
	o := a.watch.cfg.Options
	grace := o.ProbeGrace + p.latency
	if p.brief {
		// Allow time for the progress request and for its response.
		grace *= 2
	}
	// Request progress, even after a full comparison, since the response distinguishes a late member from one that withholds events. On a
	// new watch the request is delayed, because etcd drops it until the watch has caught up, which takes up to 100 ms.
	a.stream.progress.Reset(o.ProbeGrace - time.Since(a.created))
	if time.Since(a.lateAt) > o.Quarantine {
		a.slack = 0
	}

	a.pending = &pendingProbe{probe: p, lateAfter: time.Now().Add(grace), bytesBefore: a.client.connections.received.Load()}
	a.grace.Reset(grace + a.slack)
	if a.slack > 0 {
		request := a.scoutRequest(p)
		a.stream.tasks.Go(func() { a.scout(ctx, request, grace) })
	}
}

// endGrace handles the end of the grace period. It fails if the reader is still behind, unless much data arrived meanwhile, in which case
// it extends the period. A member that lags may send much data too, so each further extension requires that data is queued on the link.
func (a *attachment) endGrace(ctx context.Context) error {
	if err := a.drain(); err != nil || a.pending == nil {
		return err
	}
	if a.pending.lastChance || !a.client.busySince(a.pending.bytesBefore) {
		return a.staleError()
	}

	a.markUnproven()
	a.pending.bytesBefore = a.client.connections.received.Load()
	a.pending.lastChance = !a.client.hasQueue(ctx)
	a.grace.Reset(a.watch.cfg.Options.ProbeTimeout)
	return nil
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

// errMissed means that an event was lost, or that a proxy has resumed the watch in a restored cluster.
var errMissed = errors.New("a change before the watch's revision was never delivered")

// compare reports whether the reader's keys agree with the result of a probe. It ignores writes after the revision that the reader has
// reached.
func (p *position) compare(r result) (agrees bool) {
	for _, kv := range r.recent {
		if kv.ModRevision > p.reached {
			continue
		}
		value, exists := p.values[string(kv.Key)]
		deletedSince := !exists && p.reached > r.at
		if value.ModRevision < kv.ModRevision && !deletedSince {
			return false
		}
		p.compared = max(p.compared, kv.ModRevision)
	}

	if p.reached < r.newest || p.reached > r.at {
		// The reader and the probe may have seen different sets of keys, so their counts cannot be compared.
		return true
	}
	surplus := int64(len(p.values)) - r.count
	// The reader may have extra keys if it has yet to receive their deletions.
	return surplus == 0 || surplus > 0 && p.reached < r.at
}

// delivered reports whether the reader has delivered what a probe showed. The caller holds the watch's lock.
//
// If the probe showed a newer key, the reader must have reached that key's revision. If not, only deletions happened between p.since and
// p.at. A reader that has reached p.at has delivered them, but in a quiet prefix a reader may never reach p.at, since the last deletion may
// be at a lower revision. So delivered counts the reader's keys that were not written after p.since. Their number can only fall, and it was
// p.count at revision p.at. When the reader holds exactly that many, it has delivered all deletions up to p.at. Later changes do not affect
// this, so there is no false alarm.
//
// A brief probe reveals only the cluster's revision, so delivered has to trust the member's claim to have sent everything up to it.
func (a *attachment) delivered(p probe) bool {
	reached := a.position.reached
	switch {
	case p.brief:
		return max(reached, a.progress) >= p.at
	case reached >= p.at:
		return true
	case p.newest > p.since:
		return reached >= p.newest
	}
	var old int64
	for _, value := range a.position.values {
		if value.ModRevision <= p.since {
			old++
		}
	}
	return old == p.count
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
	shown := p.at
	if p.newest > p.since {
		shown = p.newest
	}
	return &StaleError{Where: a.watch.where(a.member, p.begun), Witness: p.witness.endpoint, Seen: a.position.reached, Shown: shown}
}
