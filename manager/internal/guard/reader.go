package guard

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"
)

// reader reads the prefix of a watch through one member at a time, and moves from member to member. Its fields belong to the goroutine that
// calls run; position points into the watch's state.
type reader struct {
	watch    *Watch
	position *position
	// turn gets a signal whenever a reader of the watch has attached.
	turn chan struct{}
	// mustRead is true if the reader cannot resume: on its next member it begins with a snapshot.
	mustRead bool
	// denied is true if etcd has rejected the user's password or permissions since the reader last attached. A new connection would not
	// help.
	denied bool
	// timeouts counts the attempts to attach that timed out since the last success.
	timeouts int
	// slack is extra time to catch up with a probe, which the reader gets while all members are late. lateAt is when the reader last needed
	// that extra time.
	slack    time.Duration
	lateAt   time.Time
	pager    pager
	warnings warnings
}

// errSameMember ends an attachment because the other reader turned out to be attached to the same member under another name.
var errSameMember = errors.New("the other stream is on this member too")

// run moves from member to member until ctx ends.
func (r *reader) run(ctx context.Context) {
	o := r.watch.cfg.Options
	retry := Backoff{Base: o.BackoffBase, Limit: o.BackoffCap, Rand: r.watch.cfg.Rand}
	tried := make(map[*member]bool)
	pool := r.watch.client.pool
	rounds := 0
	changed := pool.changes()
	reconnected := pool.reconnections()
	for r.awaitTurn(ctx) {
		m := r.choose(tried)
		if m == nil {
			// Every member has failed, or only the other reader's member is left. Back off now; there is no pause between members.
			clear(tried)
			rounds++
			if rounds > 1 && !r.denied && r.watch.Status().Endpoint == "" {
				signal(pool.stuck)
			}
			r.pause(ctx, retry.Next(), changed, reconnected)
			changed = pool.changes()
			reconnected = pool.reconnections()
			continue
		}
		tried[m] = true
		resumed := !r.mustRead
		pages := r.pager.advanced
		lasted, err := r.attach(ctx, m)
		if ctx.Err() != nil {
			break
		}
		r.handleError(m, err)
		if lasted == 0 {
			r.cancelSkip()
		}
		// If the revision to resume from is compacted, the member works and can be read right away. If even a fresh snapshot's revision is
		// compacted, back off to avoid a tight loop of reads.
		if resumed && errors.As(err, new(*CompactedError)) {
			delete(tried, m)
		}
		// An attachment that was lost at once does not count as a success. Otherwise a member that accepts watches and then
		// drops them would be tried again and again without a pause.
		if lasted >= o.BackoffBase || r.pager.advanced.After(pages) {
			clear(tried)
			rounds = 0
			retry.Reset()
		}
	}
	r.detach(nil)
}

// awaitTurn blocks while the other reader is reconnecting the watch; see state.reconnecting. It returns false if ctx has ended.
func (r *reader) awaitTurn(ctx context.Context) bool {
	w := r.watch
	for ctx.Err() == nil {
		w.mu.Lock()
		mustWait := w.state.reconnecting == w.state.other(r.position)
		w.mu.Unlock()
		if !mustWait {
			return true
		}

		select {
		case <-r.turn:
		case <-ctx.Done():
		}
	}
	return false
}

// pause waits for d after every member has been tried. It ends early if the pool changes or a connection is restored. A restored connection
// does not end it if the reader expects a large snapshot, so that many clients do not all read at once.
func (r *reader) pause(ctx context.Context, d time.Duration, changed, reconnected <-chan struct{}) {
	end := time.Now().Add(d)
	select {
	case <-time.After(d):
	case <-changed:
	case <-reconnected:
		if r.expectsLargeRead() {
			pauseUntil(ctx, time.Until(end), changed)
		}
	case <-ctx.Done():
	}
}

// choose returns the next member to try. It must not be the other reader's member.
func (r *reader) choose(tried map[*member]bool) *member {
	w := r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	taken := w.state.other(r.position).member
	r.position.member = w.client.pool.pick(tried, taken)
	return r.position.member
}

// handleError updates the pool, the counts and the watch's error after an attachment has ended.
func (r *reader) handleError(m *member, err error) {
	if errors.Is(err, errSameMember) {
		r.detach(nil)
		return
	}

	w, pool := r.watch, r.watch.client.pool
	r.mustRead = r.mustRead || !canResumeAfter(err)

	reason := ReasonBroken
	switch {
	case errors.As(err, new(*IdleTimeoutError)):
		reason = ReasonIdle
		pool.quarantine(m)
		r.adaptToQuarantine()
	case errors.As(err, new(*StaleError)):
		reason = ReasonStale
		pool.quarantine(m)
		r.adaptToQuarantine()
	case errors.Is(err, errDiffer):
		reason = ReasonStale
		// Do not quarantine the member, since another member may be the one at fault.
		pool.markFailed(m)
	case errors.Is(err, ErrRevisionWentBack):
		reason = ReasonRestored
	case isCompaction(err):
		// A compaction is not the member's fault, so run may try the same member next.
		reason = ReasonCompacted
	default:
		if r.position.attached == nil {
			reason = ReasonNotAttached
		}
		if errors.Is(err, context.DeadlineExceeded) {
			r.timeouts++
		}
		r.denied = r.denied || isDenial(err)
		pool.markFailed(m)
	}

	w.cfg.Stats.counter(reason).Add(1)
	r.warnings.log(w.log, "watch left its member", Where{Endpoint: m.endpoint, Key: w.prefix}.FieldsOf(err)...)
	r.detach(err)
}

// adaptToQuarantine handles the case that every member is quarantined or unusable. It has an endpoint redialed, and if the reader was
// behind a probe, it doubles the reader's grace period.
func (r *reader) adaptToQuarantine() {
	o, pool := r.watch.cfg.Options, r.watch.client.pool
	if pool.hasGoodMember() {
		return
	}

	signal(pool.stuck)
	if a := r.position.attached; a != nil && a.pending != nil {
		r.slack = max(0, min(2*r.slack+o.ProbeGrace, o.maxSilence()-o.ProbeGrace))
		r.lateAt = time.Now()
	}
}

// detach records that the reader has left its member, or has failed to attach to it. err becomes the watch's error, unless it is only a
// failure to add a second stream to a healthy watch. With one member in reach, that failure repeats for as long as the watch runs.
func (r *reader) detach(err error) {
	p := r.position
	wasAttached := p.attached != nil
	if !wasAttached && r.watch.Status().Healthy {
		err = nil
	}

	r.watch.update(err, func(s *state) {
		p.member = nil
		p.attached = nil
		if wasAttached && s.other(p).attached == nil {
			s.reconnecting = p
		}
	})
}

// escalated returns the timeout for the next attempt, given the initial timeout; see Options.Escalation.
func (r *reader) escalated(first time.Duration) time.Duration {
	return first * time.Duration(min(1+r.timeouts, r.watch.cfg.Options.Escalation))
}

// prepare returns m's client once the reader has a position from which it can watch there. It reads a snapshot if it cannot resume.
func (r *reader) prepare(ctx context.Context, m *member) (*memberClient, error) {
	w := r.watch
	begun := time.Now()
	timeout := r.escalated(w.cfg.Options.RequestTimeout)

	c, h, err := w.client.pool.client(ctx, m, timeout)
	if err == nil && r.needsRead(h) {
		r.mustRead = true
		err = r.read(ctx, m, c, h, timeout)
	}

	switch {
	case err == nil:
		return c, nil
	case r.mustRead:
		return nil, &OpError{Where: w.where(m, begun), Op: "read snapshot", Err: err}
	}
	return nil, &OpError{Where: w.where(m, begun), Op: "create watch", Err: err}
}

// read reads a snapshot of history h through m, and merges it into the watch's state.
func (r *reader) read(ctx context.Context, m *member, c *memberClient, h *history, timeout time.Duration) error {
	w := r.watch
	if r.pager.history != h || time.Since(r.pager.advanced) > keptPages*(timeout+r.pager.extra) {
		r.pager.restart(h)
	}
	if err := r.pager.read(ctx, c, w.prefix, timeout); err != nil {
		return err
	}
	read := r.pager
	r.pager = pager{}

	if err := h.checkSnapshot(w, read.all, read.known); err != nil {
		w.client.pool.recordCheck(m, h, err)
		return err
	}
	w.client.pool.markAnswered(m, read.all.Header)
	r.mustRead = false
	w.update(nil, func(s *state) {
		if h != w.client.pool.history.Load() {
			// The cluster was restored or replaced during the read. The attachment notices that, and ends.
			return
		}
		if h != s.history {
			w.log.Warn("cluster was restored from a backup, or replaced",
				w.where(m, read.begun).Fields(zap.Int64("revision", read.all.Header.Revision), zap.Int64("before", s.ahead.reached))...)
			s.history.remove(w)
			s.history, s.newest = h, fact{}
		}
		s.replace(r.position, read.all, read.begun)
	})
	return nil
}
