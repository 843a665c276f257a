package guard

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// reader reads the prefix of a watch through one member at a time, and moves from member to member. Its fields belong to the goroutine that
// calls run; position points into the watch's state.
type reader struct {
	watch    *Watch
	position *position
	// mustRead is true if the reader cannot resume at position.reached: on its next member it begins with a snapshot.
	mustRead bool
	// timeouts counts the attempts to attach that timed out since the last success.
	timeouts int
	// slack is the extra time that the reader got to catch up with the last probe; see slack.go.
	slack    time.Duration
	pager    pager
	warnings warnings
}

// errQuarantined ends an attachment because another watch found the member stale or silent. errSameMember ends it because the other reader
// turned out to be attached to the same member under another name.
var (
	errQuarantined = errors.New("member went into quarantine")
	errSameMember  = errors.New("the other stream is on this member too")
)

// run moves from member to member until ctx ends.
func (r *reader) run(ctx context.Context) {
	o := r.watch.cfg.Options
	retry := Backoff{Base: o.BackoffBase, Limit: o.BackoffCap, Rand: r.watch.cfg.Rand}
	tried := make(map[*member]bool)
	for ctx.Err() == nil {
		m := r.choose(tried)
		if m == nil {
			// Every member has failed, or only the other reader's member is left. Back off now; there is no pause between members. While it
			// was unreachable, the cluster may have been restored from a backup and passed our revision again, so reread the keys.
			r.mustRead = true
			clear(tried)
			Pause(ctx, retry.Next())
			continue
		}
		tried[m] = true
		resumed := !r.mustRead
		lasted, err := r.attach(ctx, m)
		if ctx.Err() != nil {
			break
		}
		r.handleError(m, err)
		// If the revision to resume from is compacted, the member works and can be read right away. If even a fresh snapshot's revision is
		// compacted, back off to avoid a tight loop of reads.
		if resumed && errors.As(err, new(*CompactedError)) {
			delete(tried, m)
		}
		// An attachment that was lost at once does not count as a success. Otherwise a member that accepts watches and then
		// drops them would be tried again and again without a pause.
		if lasted >= o.BackoffBase {
			clear(tried)
			retry.Reset()
		}
	}
	r.detach(nil)
}

// choose returns the next member to try. It must not be the other reader's member.
func (r *reader) choose(tried map[*member]bool) *member {
	w := r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	var taken *member
	if other := w.state.other(r.position); other != nil {
		taken = other.member
	}
	r.position.member = w.client.pool.pick(tried, taken)
	return r.position.member
}

// handleError updates the pool, the counts and the watch's error after an attachment has ended. The reader may resume only if its
// attachment broke or was never established. Any other error casts doubt on its position.
func (r *reader) handleError(m *member, err error) {
	w, pool := r.watch, r.watch.client.pool
	before, reason := r.mustRead, ReasonBroken
	r.mustRead = true
	switch {
	case errors.Is(err, errQuarantined), errors.Is(err, errSameMember):
		w.cfg.Stats.countReattach(ReasonQuarantine)
		r.detach(nil)
		return
	case errors.As(err, new(*IdleTimeoutError)):
		reason = ReasonIdle
		pool.quarantine(m)
	case errors.As(err, new(*StaleError)):
		reason = ReasonStale
		pool.quarantine(m)
		pool.raiseSlack(r.slack)
	case errors.Is(err, errDiffer):
		reason = ReasonStale
		pool.markFailed(m) // the other reader's member may be the one at fault
	case errors.Is(err, ErrRevisionWentBack):
		reason = ReasonRestored
		pool.markFailed(m)
	case errors.As(err, new(*CompactedError)), errors.Is(err, rpctypes.ErrCompacted):
		reason = ReasonCompacted // not the member's fault, so it may be tried next; see run
	default:
		r.mustRead = before
		if r.position.attached == nil {
			reason = ReasonNotAttached
		}
		if errors.Is(err, context.DeadlineExceeded) {
			r.timeouts++
		}
		pool.markFailed(m)
	}
	w.cfg.Stats.countReattach(reason)
	r.warnings.log(w.log, "watch left its member", Where{Endpoint: m.endpoint, Key: w.prefix}.FieldsOf(err)...)
	r.detach(err)
}

func (r *reader) detach(err error) {
	r.watch.update(err, func(*state) { r.position.member, r.position.attached = nil, nil })
}

// escalated returns the timeout for the next attempt, given the initial timeout; see Options.Escalation.
func (r *reader) escalated(first time.Duration) time.Duration {
	return first * time.Duration(min(1+r.timeouts, r.watch.cfg.Options.Escalation))
}

// prepare returns m's client once the reader has a position from which it can watch there. It reads a snapshot if it cannot resume.
func (r *reader) prepare(ctx context.Context, m *member) (*clientv3.Client, error) {
	w := r.watch
	begun := time.Now()
	bounded, cancel := context.WithTimeout(ctx, r.escalated(w.cfg.Options.RequestTimeout))
	defer cancel()

	client, err := w.client.pool.client(bounded, m)
	history := w.client.pool.currentHistory()
	r.mustRead = r.mustRead || r.position.history < history
	if err == nil && !r.mustRead {
		r.mustRead, err = r.diverged(bounded, client)
	}
	if err != nil {
		op := "create watch"
		if r.mustRead {
			op = "read snapshot"
		}
		return nil, &OpError{Where: w.where(m, begun), Op: op, Err: clientv3.ContextError(bounded, err)}
	}

	if r.mustRead {
		return client, r.read(ctx, m, client, history)
	}
	return client, nil
}

// diverged reports whether the server had other keys than the reader at the reader's revision, judged by their number and the newest of
// them. A cluster can be restored and pass that revision again while a watch moves, and no event or probe would show what was undone.
func (r *reader) diverged(ctx context.Context, client *clientv3.Client) (bool, error) {
	var newest int64
	for _, value := range r.position.values {
		newest = max(newest, value.ModRevision)
	}

	key, end := keysUnder(r.watch.prefix)
	resp, err := readPast(ctx, client, &pb.RangeRequest{
		Key: key, RangeEnd: end,
		Revision:       r.position.reached,
		KeysOnly:       true,
		MinModRevision: newest,
		SortTarget:     pb.RangeRequest_MOD,
		SortOrder:      pb.RangeRequest_DESCEND,
		Limit:          1,
	})
	switch {
	case IsAnswer(err):
		return errors.Is(err, rpctypes.ErrFutureRev), nil // the watch reports the others
	case err != nil:
		return false, err
	case resp.Count != int64(len(r.position.values)):
		return true, nil
	case len(resp.Kvs) == 0:
		return resp.Count > 0, nil
	}
	return r.position.values[string(resp.Kvs[0].Key)].ModRevision != resp.Kvs[0].ModRevision, nil
}

// read reads a snapshot through m and merges it into the watch's state, or starts a new history with it.
func (r *reader) read(ctx context.Context, m *member, client *clientv3.Client, history int) error {
	w := r.watch
	begun := time.Now()
	w.mu.Lock()
	floor := w.state.ahead.reached // a linearizable read that begins now cannot return an older revision
	if w.state.history < history {
		floor = 0 // the revision belongs to an old history
	}
	w.mu.Unlock()

	resp, err := r.pager.read(ctx, client, w.prefix, r.escalated(w.cfg.Options.RequestTimeout))
	if err == nil {
		history, err = r.checkHistory(m, resp, history, floor)
	}
	if err != nil {
		return &OpError{Where: w.where(m, begun), Op: "read snapshot", Err: err}
	}
	w.client.pool.markAnswered(m, resp.Header)
	r.mustRead = false
	w.update(nil, func(s *state) {
		if s.history > history {
			return // the other reader has found a newer history, so follow leaves the member
		}
		if s.history < history {
			w.log.Warn("cluster was restored from a backup, or replaced",
				w.where(m, begun).Fields(zap.Int64("revision", resp.Header.Revision), zap.Int64("before", s.ahead.reached))...)
			s.begin(history)
			clear(w.votes)
		}
		s.setClusterID(resp.Header.GetClusterId())
		s.replace(r.position, resp, begun)
	})
	return nil
}

// checkHistory returns the history of a snapshot, or an error if it must not be used. It compares the snapshot with the history known when
// the read began, which had reached revision floor.
func (r *reader) checkHistory(m *member, resp *pb.RangeResponse, history int, floor int64) (int, error) {
	w := r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.client.pool.currentHistory() != history {
		return 0, ErrRevisionWentBack // it may belong to the previous history
	}
	if w.state.history < history {
		return history, nil // the new history has been found already
	}
	other := w.state.foreign(resp.Header.GetClusterId()) || resp.Header.Revision < floor || w.state.contradicts(resp)
	majority := w.voteRestored(m, other)
	switch {
	case !other:
		return history, nil
	case !majority:
		return 0, ErrRevisionWentBack
	}
	w.client.pool.beginHistory(history, resp.Header.GetClusterId())
	return history + 1, nil
}
