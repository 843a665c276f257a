package guard

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
)

// prober learns the cluster's revision once per probe interval, with a linearizable read, and passes it to the readers of all watches of
// a client. Each reader then checks that its member reaches that revision; see grace.go.
//
// A probe reads at most maxFacts single keys, so its cost depends neither on the number of prefixes nor on their contents. It must never
// read a range: etcd visits every key in a range, even a deleted one, until the next compaction.
type prober struct {
	client *Client
	// term is the raft term of the last response, and denials counts the probes for which the user lacked permission. Only run uses them.
	term    uint64
	denials int

	// mu guards the watches that have not ended. It may be held when a watch's lock is taken, but not the other way round.
	mu      sync.Mutex
	watches []*Watch
}

// probe is the result of a linearizable read.
type probe struct {
	begun time.Time
	// latency is how long the read took, or zero if it may have waited for an election.
	latency time.Duration
	// revision is the cluster's revision, and witness the member that served the read.
	revision int64
	witness  *member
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

// run probes until ctx ends. It sends nothing while no reader is attached.
func (p *prober) run(ctx context.Context) {
	interval := p.client.cfg.Options.ProbeInterval
	begun := time.Now()
	for Pause(ctx, interval-time.Since(begun)) {
		begun = time.Now()
		h := p.client.pool.history.Load()
		if attachments := p.attachments(h); len(attachments) > 0 {
			p.probe(ctx, h, attachments)
		}
	}
}

// attachments returns the attachments of all readers whose keys belong to h.
func (p *prober) attachments(h *history) (all []*attachment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.watches {
		w.mu.Lock()
		for _, position := range w.state.positions {
			if position.attached != nil && position.history == h {
				all = append(all, position.attached)
			}
		}
		w.mu.Unlock()
	}
	return all
}

// probe reads the cluster's revision, passes it to the attachments, and counts the outcome.
func (p *prober) probe(ctx context.Context, h *history, attachments []*attachment) {
	var watched []*member
	for _, a := range attachments {
		if !slices.Contains(watched, a.member) {
			watched = append(watched, a.member)
		}
	}

	pool := p.client.pool
	result := probe{begun: time.Now(), witness: pool.witness(pool.isProbeOverdue(), watched...)}
	err := p.read(ctx, h, &result)
	if IsAnswer(err) {
		// The user may no longer read this prefix. Try another one next time, so that the watches are still checked.
		p.denials++
		h.setReadable(attachments[p.denials%len(attachments)].watch.prefix)
	}

	stats := p.client.cfg.Stats
	switch {
	case err == nil:
		stats.counter(distribute(result, attachments)).Add(1)
	case isForeign(err):
		stats.counter(ProbePast).Add(1)
	case ctx.Err() == nil:
		stats.counter(ProbeUnanswered).Add(1)
		p.client.log.Debug("probe was not answered", attachments[0].watch.where(result.witness, result.begun).Fields(zap.Error(err))...)
	}
}

// read reads through the result's witness, and sets the result's revision and latency.
func (p *prober) read(ctx context.Context, h *history, result *probe) error {
	pool := p.client.pool
	timeout := p.client.cfg.Options.ProbeTimeout
	witness := result.witness
	wasOverdue := pool.isProbeOverdue()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var header *pb.ResponseHeader
	c, _, err := pool.client(ctx, witness, timeout)
	if err == nil {
		header, err = h.read(ctx, c, timeout, linearizable)
		pool.recordCheck(witness, h, err)
	}
	if IsAnswer(err) {
		return err
	}
	if err != nil {
		pool.markFailed(witness)
		needsRedial := wasOverdue && witness.configured && !isDenial(err)
		if needsRedial {
			signal(pool.stuck)
		}
		return err
	}

	pool.markAnswered(witness, header)
	result.revision = header.Revision
	if p.term == 0 || p.term == header.RaftTerm {
		result.latency = time.Since(result.begun)
	}
	p.term = header.RaftTerm
	return nil
}

// distribute passes a probe to the attachments, and returns its outcome for the statistics.
func distribute(result probe, attachments []*attachment) (outcome string) {
	outcome = ProbeComplete
	for _, a := range attachments {
		a.watch.mu.Lock()
		if !a.delivered(result) {
			outcome = ProbeNewer
		}
		a.watch.mu.Unlock()

		select {
		case a.probes <- result:
		default:
			// The reader has not evaluated the last result yet. Another probe will come.
		}
	}
	return outcome
}

// isProbeOverdue reports whether the cluster has completed no linearizable read for so long that the watches will soon be unproven.
func (p *pool) isProbeOverdue() bool {
	o := p.cfg.Options
	return time.Since(p.history.Load().lastRead()) > o.ProbeInterval+o.maxSilence()/3
}

// singleKey requests the first possible key under a prefix. The response reveals the cluster's revision.
func singleKey(prefix string) *pb.RangeRequest {
	key, _ := keysUnder(prefix)
	return &pb.RangeRequest{Key: key, KeysOnly: true}
}
