package guard

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
)

// maxProbed is the maximum number of prefixes per read: etcd's default limit on operations in a transaction.
const maxProbed = 128

// prober checks the readers of a client's watches against linearizable reads through other members. One read serves all watches that use
// the same members, so a client with many prefixes sends no more requests than a client with one. Each watch has at most one read in flight
// and one per probe interval.
//
// For each prefix, the read asks for the newest key written after the lowest revision that a reader has reached. etcd counts keys before it
// filters them by revision, so the response also has the total number of keys under the prefix. If there is a newer key, or the count
// differs from a reader's, that reader has a change still to deliver. Writes outside the prefix and lost or wrong progress responses do not
// matter.
//
// With many keys, most reads ask for a single key and reveal only the cluster's revision; see Options.CompareInterval.
type prober struct {
	client   *Client
	warnings warnings

	// mu guards the watches that have not ended. It may be held when a watch's lock is taken, but not the other way round.
	mu      sync.Mutex
	watches []*Watch
	// listErr is why the cluster does not list its members; see setListError.
	listErr error
}

// query is the part of a read that concerns one watch.
type query struct {
	watch *Watch
	// history is the watch's history when the read began. since is the lowest revision that an attached reader had reached.
	history int
	since   int64
	// keys is how many keys the watch has.
	keys int
	// probes has an entry for each attached reader. result is valid unless err is set.
	probes []probe
	result result
	err    error
}

// result is the outcome of a read for one watch.
type result struct {
	begun time.Time
	// brief marks a single-key read, which reveals only the revision (at).
	brief bool
	// clusterID is the witness's cluster id.
	clusterID uint64
	// at is the revision of the read, newest the mod revision of the newest key written after since (zero if none), and count the total
	// number of keys.
	at, newest, count int64
}

// probe is the result of a read for one reader.
type probe struct {
	result
	attachment *attachment
	witness    *member
	// since is the revision that the reader had reached when the read began.
	since int64
	// restored is true if a majority of members have reported a history different from the watch's.
	restored bool
}

func (p *prober) add(w *Watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watches = append(p.watches, w)
	if p.listErr != nil {
		first := w.Status()
		first.Err = p.listErr
		w.published.Store(&first)
	}
}

func (p *prober) remove(w *Watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watches = slices.DeleteFunc(p.watches, func(other *Watch) bool { return other == w })
}

// newestWrite returns the newest write that any watch has seen in the client's current history.
func (p *prober) newestWrite() (newest knownWrite) {
	p.mu.Lock()
	defer p.mu.Unlock()
	history := p.client.pool.currentHistory()
	for _, w := range p.watches {
		w.mu.Lock()
		if l := w.state.newest; w.state.history == history && l.revision > newest.revision {
			newest = l
		}
		w.mu.Unlock()
	}
	return newest
}

// start starts a read for an attachment's watch and all other watches on the same members, unless a read for this watch is in flight or the
// last one is too recent. It does not wait for the response, since its caller must keep receiving events.
func (p *prober) start(a *attachment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	first := a.watch.newQuery(now, nil)
	if first == nil {
		return
	}
	queries, keys := []*query{first}, first.keys
	for _, w := range p.watches {
		if q := w.newQuery(now, first); q != nil {
			queries = append(queries, q)
			keys += q.keys
		}
	}
	timeout, every := p.client.cfg.Options.ProbeTimeout, p.client.cfg.Options.compareEvery(keys)
	for _, q := range queries {
		q.result.brief = !slices.ContainsFunc(q.probes, func(pr probe) bool { return now.Sub(pr.attachment.comparedAt) >= every })
		if q.result.brief {
			continue
		}
		for _, pr := range q.probes {
			pr.attachment.comparedAt = now
		}
		if every > 0 {
			timeout = max(timeout, p.client.cfg.Options.RequestTimeout) // the same as for a snapshot of that many keys
		}
	}
	witness := a.watch.witness(first.members())
	p.client.tasks.Go(func() { p.read(witness, timeout, queries) })
}

// newQuery captures the progress of the watch's readers for a read that begins now. It returns nil if no read is due, or if other is for
// different members, since the two could not share a witness.
func (w *Watch) newQuery(now time.Time, other *query) *query {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.probing || now.Sub(w.probedAt) < w.cfg.Options.ProbeInterval {
		return nil
	}
	q := &query{watch: w, history: w.state.history, since: math.MaxInt64, keys: len(w.state.ahead.values), result: result{begun: now}}
	for _, p := range w.state.positions {
		if p.attached != nil && w.state.current(p) {
			q.probes = append(q.probes, probe{attachment: p.attached, since: p.reached})
			q.since = min(q.since, p.reached)
		}
	}
	if len(q.probes) == 0 || other != nil && !q.sameMembers(other) {
		return nil
	}
	w.probedAt, w.probing = now, true
	return q
}

func (q *query) members() (watched []*member) {
	for _, pr := range q.probes {
		watched = append(watched, pr.attachment.member)
	}
	return watched
}

func (q *query) sameMembers(other *query) bool {
	mine, theirs := q.members(), other.members()
	return len(mine) == len(theirs) && !slices.ContainsFunc(mine, func(m *member) bool { return !slices.Contains(theirs, m) })
}

// witness returns the member to probe. While a restore is suspected, every member has to be probed, the watched ones too.
func (w *Watch) witness(watched []*member) *member {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.votes) > 0 {
		if m := w.client.pool.nextVoter(w.votes); m != nil {
			return m
		}
	}
	return w.client.pool.witness(time.Since(w.Status().Proven) > w.cfg.Options.maxSilence()/2, watched...)
}

// read queries the witness and passes the results to the attachments.
func (p *prober) read(witness *member, timeout time.Duration, queries []*query) {
	ctx, cancel := context.WithTimeout(p.client.ctx, timeout)
	defer cancel()
	for batch := range slices.Chunk(queries, maxProbed) {
		p.send(ctx, witness, batch)
		if len(batch) > 1 && IsAnswer(batch[0].err) {
			// etcd rejected the whole transaction, perhaps because the user may no longer read one prefix. Probe the watches separately, so
			// that the others are still checked.
			for one := range slices.Chunk(batch, 1) {
				p.send(ctx, witness, one)
			}
		}
	}
	if !slices.ContainsFunc(queries, func(q *query) bool { return q.err == nil }) && p.client.ctx.Err() == nil {
		p.client.pool.markFailed(witness)
		where := Where{Cluster: p.client.cfg.Cluster, Endpoint: witness.endpoint, Elapsed: time.Since(queries[0].result.begun)}
		fields := where.Fields(zap.Error(queries[0].err))
		if errors.Is(queries[0].err, ErrRevisionWentBack) {
			p.client.cfg.Stats.countProbe(ProbePast)
			p.warnings.log(p.client.log, "probe reached a server with another history", fields...)
		} else {
			p.client.cfg.Stats.countProbe(ProbeUnanswered)
			p.client.log.Debug("probe was not answered", fields...)
		}
	}
	outcomes := make(map[string]bool)
	for _, q := range queries {
		outcomes[q.finish(witness)] = true
	}
	for _, outcome := range []string{ProbePast, ProbeNewer, ProbeComplete} {
		if outcomes[outcome] {
			p.client.cfg.Stats.countProbe(outcome)
			return
		}
	}
}

// send reads through the witness: one read-only transaction, which etcd answers at one revision.
func (p *prober) send(ctx context.Context, witness *member, queries []*query) {
	txn := &pb.TxnRequest{}
	for _, q := range queries {
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: q.request()}})
	}
	var resp *pb.TxnResponse
	client, err := p.client.pool.client(ctx, witness)
	if err == nil {
		resp, err = pb.NewKVClient(client.ActiveConnection()).Txn(ctx, txn)
	}
	if err == nil {
		p.client.pool.markAnswered(witness, resp.Header)
	}
	for i, q := range queries {
		if q.err = err; err != nil {
			continue
		}
		found := resp.Responses[i].GetResponseRange()
		q.result.at, q.result.count, q.result.clusterID = resp.Header.Revision, found.Count, resp.Header.GetClusterId()
		if len(found.Kvs) > 0 {
			q.result.newest = found.Kvs[0].ModRevision
		}
	}
}

func (q *query) request() *pb.RangeRequest {
	key, end := keysUnder(q.watch.prefix)
	if q.result.brief {
		return &pb.RangeRequest{Key: key, KeysOnly: true}
	}
	return &pb.RangeRequest{
		Key: key, RangeEnd: end,
		KeysOnly:       true,
		MinModRevision: q.since + 1,
		SortTarget:     pb.RangeRequest_MOD,
		SortOrder:      pb.RangeRequest_DESCEND,
		Limit:          1,
	}
}

// finish passes the result to the watch's remaining attachments, and returns the probe's outcome.
func (q *query) finish(witness *member) (outcome string) {
	w := q.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.probing = false
	switch {
	case q.err != nil:
		return ProbeUnanswered
	case q.history != w.state.history:
		return ProbeComplete // the watch has since moved to a new history
	}
	outcome = ProbeComplete
	other := w.state.foreign(q.result.clusterID) || slices.ContainsFunc(q.probes, func(pr probe) bool { return q.result.at < pr.since })
	restored := w.voteRestored(witness, other)
	if other {
		outcome = ProbePast
		w.client.prober.warnings.log(w.log, "probe returned an old revision or a different cluster",
			w.where(witness, q.result.begun).Fields(zap.Int64("revision", q.result.at))...)
	}
	for _, own := range q.probes {
		if own.attachment.position.attached != own.attachment || other && !restored {
			continue
		}
		own.result, own.witness, own.restored = q.result, witness, restored
		if own.newest <= own.since {
			own.newest = 0
		}
		if !other && !own.attachment.delivered(own) {
			outcome = ProbeNewer
		}
		select {
		case own.attachment.probes <- own:
		default:
			// The reader has not evaluated the last result yet. Another probe will come.
		}
	}
	return outcome
}

// evaluate checks a probe: either the reader has delivered everything, or it has the grace period to deliver the rest.
func (a *attachment) evaluate(p probe) {
	a.watch.update(nil, func(s *state) {
		switch {
		case !s.current(a.position):
			// follow leaves the member.
		case a.delivered(p):
			a.markProven(p.begun)
			if a.position.reached == p.since && !p.brief {
				a.position.reached = p.at // nothing has happened in between
			}
		case p.brief && a.noProgress:
			a.markChecked(p.begun) // the next comparison will show what the watch has delivered
		case a.pendingProbe == nil:
			a.pendingProbe = &p
			grace := a.watch.cfg.Options.ProbeGrace
			if p.brief {
				grace *= 2 // for the request and the response
				a.stream.progress.Reset(0)
			}
			if a.watch.client.pool.same(p.witness, a.member) {
				grace += time.Since(p.begun) // the events take the same link, which may be as slow for them
			}
			a.lateAfter = time.Now().Add(grace)
			a.slack = a.watch.client.pool.currentSlack()
			a.grace.Reset(grace + a.slack)
		}
	})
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
	case p.newest > 0:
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
	if a.pendingProbe != nil && a.delivered(*a.pendingProbe) {
		a.markProven(a.pendingProbe.begun)
		a.pendingProbe = nil
		a.grace.Stop()
		if time.Now().After(a.lateAfter) {
			a.watch.client.pool.markLate()
		}
	}
}

func (a *attachment) staleError() error {
	p := a.pendingProbe
	return &StaleError{
		Where: a.watch.where(a.member, p.begun), Witness: p.witness.endpoint, Seen: a.position.reached, Shown: cmp.Or(p.newest, p.at),
	}
}
