package guard

import (
	"context"
	"errors"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.uber.org/zap"
)

// errUnconfirmed means that a response arrived before the watch was confirmed. Events may have been lost along with the confirmation, so
// the watch is abandoned.
var errUnconfirmed = errors.New("the member answered without confirming the watch")

// attachment is a reader's watch on one member, from the attempt to create it until the reader leaves that member. Only the reader's
// goroutine receives from its channels and uses its fields, except where a lock is named.
type attachment struct {
	*reader
	member *member
	client *memberClient
	stream *stream
	// begun is when the attachment began, created when the member confirmed the watch, and lastRecv when it last responded.
	begun, created, lastRecv time.Time
	// bytesAtRecv is how many bytes had been received from the member at lastRecv.
	bytesAtRecv int64
	// idle fires when the member has been silent for the idle timeout, grace when the time to catch up with a probe is over, and
	// unprovenTimer when the reader has not passed a probe for too long.
	idle, grace, unprovenTimer *time.Timer
	// noProgress is true if the server is a proxy that ignores progress requests.
	noProgress bool
	// unsettled is the progress response that is not trusted until a later one follows it; see progress.go.
	unsettled progressMark
	// probes delivers the results of probes. pending is the probe that the reader has yet to catch up with, or nil.
	probes  chan probe
	pending *pendingProbe

	// The watch's lock guards the fields below. progress is the revision of the member's latest progress response, and progressAt is when
	// that response arrived.
	progress   int64
	progressAt time.Time
	// confirmed is true once a probe, or without probes any watch response, has shown that the reader is up to date. unproven is true if
	// the reader has not passed a probe for too long.
	confirmed, unproven bool
}

// attach follows the prefix through m until there is a reason to leave m. It returns how long the watch lasted after m confirmed it, and
// why it ended.
func (r *reader) attach(ctx context.Context, m *member) (time.Duration, error) {
	w := r.watch
	a := &attachment{reader: r, member: m, begun: time.Now(), probes: make(chan probe, 1)}
	var err error
	if a.client, err = r.prepare(ctx, m); err != nil {
		return 0, err
	}

	ctx, leave := context.WithCancel(ctx)
	// The watch begins at the revision reached, not at the next one: etcd does not answer progress requests on a watch that begins past the
	// store's revision, so a watch from the next revision is silent until the next write. Duplicate events are ignored.
	key, end := keysUnder(w.prefix)
	a.stream = openStream(ctx, a.client.client, &pb.WatchCreateRequest{
		Key:            key,
		RangeEnd:       end,
		StartRevision:  a.position.resumeRevision(),
		ProgressNotify: true,
	}, w.cfg.Options.ProgressInterval)
	defer a.stream.tasks.Wait()
	defer leave()

	if err := a.confirm(ctx); err != nil {
		return 0, err
	}
	err = a.follow(ctx)
	a.limitSkip(err)
	return time.Since(a.created), err
}

// confirm waits for the member to confirm the watch.
func (a *attachment) confirm(ctx context.Context) error {
	w := a.watch
	var err error
	select {
	case response := <-a.stream.responses:
		if response.Canceled {
			return a.cancelError(response)
		}
		if !response.Created {
			err = errUnconfirmed
			break
		}
		a.created = time.Now()
		w.client.pool.markAnswered(a.member, response.Header)
		if err := a.publish(); err != nil {
			return err
		}
		a.timeouts = 0
		a.denied = false
		w.log.Info("watch attached to a member", w.where(a.member, a.begun).Fields(zap.Int64("revision", a.position.resumeRevision()))...)
		return nil
	case err = <-a.stream.ended:
	case <-time.After(a.escalated(w.cfg.Options.CreateTimeout)):
		err = context.DeadlineExceeded
	case <-ctx.Done():
		err = ctx.Err()
	}
	return &OpError{Where: w.where(a.member, a.begun), Op: "create watch", Err: rpctypes.Error(err)}
}

// publish marks the reader as attached in the watch's state. It fails if there is already a reason to leave the member, or if the other
// reader is attached to the same member.
func (a *attachment) publish() (err error) {
	if err := a.reasonToLeave(); err != nil {
		return err
	}

	a.watch.update(nil, func(s *state) {
		other := s.other(a.position)
		if other.attached != nil && a.watch.client.pool.same(a.member, other.member) {
			err = errSameMember
			return
		}
		a.position.attached = a
		a.unproven = !a.watch.cfg.Options.WithoutProbe && a.healthyFor() <= 0
		s.reconnecting = nil
		for _, r := range a.watch.readers {
			signal(r.turn)
		}
	})
	return err
}

// reasonToLeave returns an error if the member leads to the wrong server, or if the cluster has been restored or replaced since the reader
// read its keys.
func (a *attachment) reasonToLeave() error {
	pool := a.watch.client.pool
	refusal := pool.refusal(a.member)
	if a.position.history != pool.history.Load() {
		refusal = ErrRevisionWentBack
	}

	if refusal == nil {
		return nil
	}
	return &OpError{Where: a.watch.where(a.member, a.begun), Op: "watch", Err: refusal}
}

// healthyFor returns how much longer the attachment counts as healthy unless another probe finds nothing wrong. Attaching does not restart
// this time, so a slow snapshot or failed attempts on other members may already have used it up.
func (a *attachment) healthyFor() time.Duration {
	return a.watch.cfg.Options.unprovenAfter() - time.Since(a.position.checked)
}

// follow receives the member's responses until there is a reason to leave it.
func (a *attachment) follow(ctx context.Context) error {
	w, o := a.watch, a.watch.cfg.Options
	a.idle = time.NewTimer(o.IdleTimeout)
	a.markActive()
	a.unprovenTimer = time.NewTimer(a.healthyFor())
	if o.WithoutProbe {
		a.unprovenTimer.Stop() // only the idle timeout applies
	}
	a.grace = time.NewTimer(o.ProbeGrace)
	a.grace.Stop()

	changed := w.client.pool.changes()
	err := a.reasonToLeave()
	for err == nil {
		select {
		case response := <-a.stream.responses:
			err = a.receive(response)
		case <-a.idle.C:
			err = a.endIdle(ctx)
		case p := <-a.probes:
			a.evaluate(p)
		case <-a.unprovenTimer.C:
			a.markUnproven()
		case <-a.grace.C:
			err = a.endGrace(ctx)
		case <-changed:
			changed = w.client.pool.changes()
			err = a.reasonToLeave()
		case ended := <-a.stream.ended:
			err = &OpError{Where: w.where(a.member, a.created), Op: "watch", Err: rpctypes.Error(ended)}
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// markProven records that the reader was up to date at the given time. The caller holds the watch's lock.
func (a *attachment) markProven(at time.Time) {
	a.position.proven = at
	a.confirmed = true
	a.pending = nil
	a.grace.Stop()
	a.markChecked(at)
}

// markChecked records that a probe which began at the given time found nothing wrong. The caller holds the watch's lock.
func (a *attachment) markChecked(at time.Time) {
	a.position.checked = at
	a.unproven = a.healthyFor() <= 0
	if !a.watch.cfg.Options.WithoutProbe {
		a.unprovenTimer.Reset(a.healthyFor())
	}
}

// markUnproven records that the reader has not been known to be up to date for too long. The reader stays attached: if the cluster has no
// quorum, no member can answer a probe and no update is missed. But if the client reaches only a hung member, the others may have written
// while that member keeps answering progress requests.
func (a *attachment) markUnproven() {
	if a.unproven && errors.Is(a.watch.Status().Err, ErrUnproven) {
		return
	}
	err := &OpError{Where: a.watch.where(a.member, a.position.proven), Op: "probe watch", Err: ErrUnproven}
	a.watch.update(err, func(*state) { a.unproven = true })
}

// drain drains pending responses before the reader gives up on the member. If this process was suspended for a while, its timers
// fire even though responses are waiting, which is not the member's fault.
func (a *attachment) drain() error {
	for {
		select {
		case response := <-a.stream.responses:
			if err := a.receive(response); err != nil {
				return err
			}
		default:
			return nil
		}
	}
}

// decodeTime is how long a large response may take from the connection to its reader.
const decodeTime = 20 * time.Millisecond

// endIdle handles the idle timer, and fails if the member is still silent. One large response may take longer than the idle timeout, so the
// member does not count as silent while data is queued on its connection.
func (a *attachment) endIdle(ctx context.Context) error {
	o := a.watch.cfg.Options
	if err := a.drain(); err != nil || time.Since(a.lastRecv) < o.IdleTimeout {
		return err
	}

	if a.client.busySince(a.bytesAtRecv) {
		if a.client.hasQueue(ctx) {
			a.markActive()
			return nil
		}

		// The last bytes of a large response may have just arrived, so allow time to decode it.
		select {
		case response := <-a.stream.responses:
			return a.receive(response)
		case <-time.After(decodeTime):
		}
	}
	return &IdleTimeoutError{Where: a.watch.where(a.member, a.lastRecv), Idle: o.IdleTimeout}
}

// markActive records that the member is not silent.
func (a *attachment) markActive() {
	a.lastRecv = time.Now()
	a.bytesAtRecv = a.client.connections.received.Load()
	if a.noProgress {
		// A proxy ignores progress requests, so its silence is no sign of a fault.
		a.idle.Stop()
	} else {
		a.idle.Reset(a.watch.cfg.Options.IdleTimeout)
	}
}

// receive processes one response.
func (a *attachment) receive(response *pb.WatchResponse) error {
	a.noProgress = a.noProgress || response.Created && !supportsProgress(response)
	a.markActive()
	if !response.Created && (response.Canceled || response.CompactRevision != 0) {
		return a.cancelError(response)
	}
	var err error
	a.watch.update(nil, func(s *state) {
		if !s.current(a.position) {
			// The cluster was restored or replaced. The loop in follow notices that, and leaves the member.
			return
		}
		before, shown := a.position.reached, s.ahead.reached
		if err = s.apply(a.position, response.Events); err != nil {
			err = &OpError{Where: a.watch.where(a.member, a.created), Op: "watch", Err: err}
			return
		}
		if a.position.reached > shown {
			s.advanced = a.lastRecv
		}
		progress := len(response.Events) == 0 && !response.Created
		if progress || a.position.reached > before {
			s.responded = a.lastRecv
		}
		if progress {
			a.recordProgress(response.Header.GetRevision())
		}
		if len(response.Events) > 0 {
			a.forgetProgress()
		}
		if a.watch.cfg.Options.WithoutProbe {
			// Without probes, a progress response is the best proof available.
			a.markProven(a.lastRecv)
		}
		a.clearPending()
		if progress && a.pending != nil {
			// The member has not reached the probe's revision yet. A follower is often slightly behind, so request progress again soon.
			o := a.watch.cfg.Options
			a.stream.progress.Reset(min(o.ProbeGrace/2, o.ProgressInterval))
		}
	})
	return err
}

// cancelError returns the member's reason for canceling the watch as an error.
func (a *attachment) cancelError(response *pb.WatchResponse) error {
	where := a.watch.where(a.member, a.begun)
	if response.CompactRevision != 0 {
		return &CompactedError{Where: where, Wanted: a.position.resumeRevision(), Compacted: response.CompactRevision}
	}
	return &OpError{Where: where, Op: "watch canceled", Err: cancelReason(response.CancelReason)}
}

// cancelReason converts the text of a watch cancellation to etcd's typed error, if there is one.
func cancelReason(text string) error {
	if text == "" {
		return errors.New("no reason given")
	}
	if _, reason, ok := strings.Cut(text, " desc = "); ok {
		text = reason // the text is a complete gRPC error
	}
	return rpctypes.Error(errors.New(text))
}
