package guard

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.uber.org/zap"
)

// maxProbed is the maximum number of prefixes per read. It is etcd's default limit on operations in a transaction, less the operations that
// check the cluster's identity.
const maxProbed = 128 - maxFacts

// newestPerSecond is how many recently written keys a full comparison fetches, for each second of the interval between comparisons. That is
// enough for most prefixes, and small enough for a slow link.
const newestPerSecond = 32

// prober checks the readers of a client's watches against linearizable reads through other members. One read serves all watches that use
// the same members, so a client with many prefixes sends no more requests than a client with one. Each watch has at most one read in flight
// and one per probe interval.
//
// For each prefix, the read asks for the newest keys written since the readers were last compared. etcd counts keys before it
// filters them by revision, so the response also has the total number of keys under the prefix. If there is a newer key, or the count
// differs from a reader's, that reader has a change still to deliver. Writes outside the prefix and lost or wrong progress responses do not
// matter.
//
// With many or large keys, most reads request a single key and reveal only the cluster's revision; see Options.CompareInterval. Every read
// also checks that the member which serves it belongs to the expected cluster.
type prober struct {
	client *Client
	// term is the raft term of the last response.
	term atomic.Uint64

	// mu guards the watches that have not ended. It may be held when a watch's lock is taken, but not the other way round.
	mu      sync.Mutex
	watches []*Watch
}

// query is one watch's part of a probe, which is a read that can serve several watches.
type query struct {
	watch *Watch
	// history is the watch's history when the read began. All attached readers have been compared up to since.
	history *history
	since   int64
	// members are the members that the watch's readers are attached to, sorted by endpoint.
	members []*member
	// keys is how many keys the watch has, and size how many bytes.
	keys, size int
	// every is the interval between full comparisons of the watch's keys. It is zero if every probe is a full comparison.
	every time.Duration
	// overdue is true if no probe has succeeded for so long that the watch will soon fail with ErrUnproven.
	overdue bool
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
	// latency is how long the read took, or zero if it may have waited for an election.
	latency time.Duration
	// at is the revision of the read, newest the mod revision of the newest key written after since (zero if none), and count the total
	// number of keys.
	at, newest, count int64
	// recent are the newest keys, without values.
	recent []*mvccpb.KeyValue
}

// probe is the result of a read for one reader.
type probe struct {
	result
	attachment *attachment
	witness    *member
	// since is the revision that the reader had reached when the read began.
	since int64
}

func (p *prober) add(w *Watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watches = append(p.watches, w)
}

func (p *prober) remove(w *Watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watches = slices.DeleteFunc(p.watches, func(other *Watch) bool { return other == w })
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
	queries := []*query{first}
	for _, w := range p.watches {
		if q := w.newQuery(now, first); q != nil {
			queries = append(queries, q)
		}
	}

	var keys, size int
	for _, q := range queries {
		keys += q.keys
		size += q.size
	}
	every := p.client.cfg.Options.compareEvery(keys, size)
	timeout := p.client.cfg.Options.ProbeTimeout
	for _, q := range queries {
		q.every = every
		q.result.brief = !slices.ContainsFunc(q.probes, func(pr probe) bool { return pr.attachment.isDueForComparison(now, every) })
		if q.result.brief {
			continue
		}
		for _, pr := range q.probes {
			pr.attachment.comparedAt = now
			pr.attachment.wasCompared.Store(false)
		}
		if every > 0 {
			// A comparison of many keys costs etcd as much as a snapshot, so it gets the same timeout.
			timeout = max(timeout, p.client.cfg.Options.RequestTimeout)
		}
	}
	witness := p.client.pool.witness(first.overdue, first.members...)
	p.client.tasks.Go(func() { p.read(witness, timeout, queries) })
}

// isDueForComparison reports whether the reader's next probe must compare all keys. If the last comparison got no result, the next one is
// due after at most manyKeysInterval. The caller holds the prober's lock.
func (r *reader) isDueForComparison(now time.Time, every time.Duration) bool {
	if !r.wasCompared.Load() {
		every = min(every, manyKeysInterval)
	}
	return now.Sub(r.comparedAt) >= every
}

// newQuery records the revisions of the watch's readers for a probe that begins now. It returns nil if no probe is due. If other is not
// nil, it also returns nil unless both queries can share a read, which needs the same members and the same history.
func (w *Watch) newQuery(now time.Time, other *query) *query {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.probing || now.Sub(w.probedAt) < w.cfg.Options.ProbeInterval {
		return nil
	}
	q := &query{watch: w, history: w.state.history, since: math.MaxInt64, result: result{begun: now}}
	q.keys = len(w.state.ahead.values)
	q.size = w.state.ahead.size
	for _, p := range w.state.positions {
		if p.attached != nil && w.state.current(p) {
			q.probes = append(q.probes, probe{attachment: p.attached, since: p.reached})
			q.members = append(q.members, p.attached.member)
			q.since = min(q.since, p.compared)
			q.overdue = q.overdue || now.Sub(p.checked) > w.cfg.Options.ProbeInterval+w.cfg.Options.maxSilence()/3
		}
	}
	slices.SortFunc(q.members, byEndpoint)
	if len(q.probes) == 0 || other != nil && (q.history != other.history || !slices.Equal(q.members, other.members)) {
		return nil
	}
	w.probedAt, w.probing = now, true
	return q
}

// read sends the probe through the witness member, and passes the results to the watches' readers.
func (p *prober) read(witness *member, timeout time.Duration, queries []*query) {
	ctx, cancel := context.WithTimeout(p.client.ctx, timeout)
	defer cancel()
	for batch := range slices.Chunk(queries, maxProbed) {
		p.send(ctx, witness, timeout, batch)
		if len(batch) > 1 && IsAnswer(batch[0].err) {
			// etcd rejected the whole transaction, perhaps because the user may no longer read one prefix. Probe the watches separately, so
			// that the others are still checked.
			for one := range slices.Chunk(batch, 1) {
				p.send(ctx, witness, timeout, one)
			}
		}
	}

	answered, behind := false, false
	for _, q := range queries {
		answered = answered || q.err == nil
		if q.finish(witness) {
			behind = true
		}
	}

	stats, first := p.client.cfg.Stats, queries[0]
	switch {
	case behind:
		stats.counter(ProbeNewer).Add(1)
	case answered:
		stats.counter(ProbeComplete).Add(1)
	case isForeign(first.err):
		stats.counter(ProbePast).Add(1)
	case p.client.ctx.Err() == nil:
		stats.counter(ProbeUnanswered).Add(1)
		p.client.log.Debug("probe was not answered", first.watch.where(witness, first.result.begun).Fields(zap.Error(first.err))...)
	}
}

// send reads through the witness, and sets the result or the error of each query.
func (p *prober) send(ctx context.Context, witness *member, timeout time.Duration, queries []*query) {
	var ranges []*pb.RangeRequest
	for _, q := range queries {
		ranges = append(ranges, q.request())
	}

	pool, h := p.client.pool, queries[0].history
	var resp *pb.TxnResponse
	c, _, err := pool.client(ctx, witness, timeout)
	if err == nil {
		resp, err = h.read(ctx, c, timeout, linearizable, ranges...)
		pool.recordCheck(witness, h, err)
	}
	for _, q := range queries {
		q.err = err
	}
	if IsAnswer(err) {
		return
	}
	if err != nil {
		pool.markFailed(witness)
		if queries[0].overdue && witness.configured && !isDenial(err) {
			signal(pool.stuck)
		}
		return
	}

	pool.markAnswered(witness, resp.Header)
	term := p.term.Swap(resp.Header.RaftTerm)
	for i, q := range queries {
		q.result.at = resp.Header.Revision
		q.result.setKeys(resp.Responses[i].GetResponseRange())
		if term == 0 || term == resp.Header.RaftTerm {
			q.result.latency = time.Since(q.result.begun)
		}
	}
}

func (r *result) setKeys(found *pb.RangeResponse) {
	r.count, r.recent = found.Count, found.Kvs
	if len(found.Kvs) > 0 {
		r.newest = found.Kvs[0].ModRevision
	}
}

func (q *query) request() *pb.RangeRequest {
	if q.result.brief {
		return singleKey(q.watch.prefix)
	}
	return newestAfter(q.watch.prefix, q.since, newestPerSecond*max(1, int64(q.every.Seconds())))
}

// singleKey asks for the first possible key under a prefix, which reveals the cluster's revision.
func singleKey(prefix string) *pb.RangeRequest {
	key, _ := keysUnder(prefix)
	return &pb.RangeRequest{Key: key, KeysOnly: true}
}

// newestAfter asks for the number of keys under a prefix, and for the newest of those written after a revision.
func newestAfter(prefix string, revision, limit int64) *pb.RangeRequest {
	key, end := keysUnder(prefix)
	return &pb.RangeRequest{
		Key: key, RangeEnd: end,
		KeysOnly:       true,
		MinModRevision: revision + 1,
		SortTarget:     pb.RangeRequest_MOD,
		SortOrder:      pb.RangeRequest_DESCEND,
		Limit:          limit,
	}
}

// finish passes the probe's result to the readers that are still attached, and reports whether any of them is behind that result.
func (q *query) finish(witness *member) (behind bool) {
	w := q.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.probing = false
	if q.err != nil || q.history != w.state.history {
		return false
	}

	for _, own := range q.probes {
		if own.attachment.position.attached != own.attachment {
			continue
		}
		own.result, own.witness = q.result, witness
		behind = behind || !own.attachment.delivered(own)
		select {
		case own.attachment.probes <- own:
		default:
			// The reader has not evaluated the last result yet. Another probe will come.
		}
	}
	return behind
}
