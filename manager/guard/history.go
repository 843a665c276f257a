package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// history is a cluster's identity: its id, and what the watches have seen it do. It alone judges whether a server has that
// identity, and vote.go decides when it changes. A client shares its history with its successors.
//
// The id is not enough. It is derived from the peer URLs and the token, which are the same for any two clusters started with the defaults.
// A restore from a backup may keep it too, and then reuses the revisions after the backup for different writes.
type history struct {
	// number is what snapshots report as their History.
	number int

	// mu guards the fields below. No other lock is taken while it is held.
	mu       sync.Mutex
	evidence evidence
	// watches are the running watches that have read this history.
	watches []*Watch
	// readAt is when the cluster last completed a linearizable read, or else when the history began.
	readAt time.Time
}

func newHistory(number int, clusterID uint64) *history {
	return &history{number: number, evidence: evidence{clusterID: clusterID}, readAt: time.Now()}
}

// evidence is what a server must agree with. Take it before a read begins, since the response need not agree with anything later.
type evidence struct {
	// clusterID is zero until a server has answered.
	clusterID uint64
	// revision is the highest that a watch has reached. A linearizable read cannot return a lower one.
	revision int64
	// facts are the last one that a server has confirmed, the one after it, and the newest. The newest alone would not do: etcd's proxy
	// resumes a watch after a restore, so it may come from the new history already.
	facts []fact
	// Facts up to the revision compacted are compared with the current state of their key, which shows less.
	compacted int64
	// readable is a prefix that the user may read, for a linearizable read when there are no facts.
	readable string
}

// maxFacts is the most facts that a history keeps.
const maxFacts = 3

// foreignError says why a server does not belong to a history.
type foreignError struct {
	// clusterID is the server's.
	clusterID uint64
	reason    string
}

func (e *foreignError) Error() string {
	return fmt.Sprintf("%v, or another server answers: %s", ErrRevisionWentBack, e.reason)
}

func (e *foreignError) Unwrap() error { return ErrRevisionWentBack }

func isForeign(err error) bool { return errors.As(err, new(*foreignError)) }

// known returns a copy of the evidence.
func (h *history) known() evidence {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := h.evidence
	e.facts = slices.Clone(e.facts)
	return e
}

// markRead records that the cluster has completed a linearizable read, and so has a quorum.
func (h *history) markRead() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.readAt = time.Now()
}

func (h *history) lastRead() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.readAt
}

// watched reports whether a running watch has read this history.
func (h *history) watched() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.watches) > 0
}

// record adds what a watch has seen: its revision, and its newest write unless a later one is known.
func (h *history) record(revision int64, newest fact) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.evidence.revision = max(h.evidence.revision, revision)
	if newest.at > 0 && !slices.ContainsFunc(h.evidence.facts, func(f fact) bool { return f.value.ModRevision >= newest.at }) {
		h.evidence.add(newest)
	}
}

func (e *evidence) add(f fact) {
	kept := min(len(e.facts), maxFacts-1)
	e.facts = append(e.facts[:kept], f)
}

// confirm forgets the facts that a server has agreed with, except the last, which now stands for them.
func (h *history) confirm(facts []fact) {
	if len(facts) == 0 {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	others := slices.DeleteFunc(h.evidence.facts, func(f fact) bool { return slices.Contains(facts, f) })
	h.evidence.facts = []fact{facts[len(facts)-1]}
	for _, f := range others {
		h.evidence.add(f)
	}
}

// checkID fails if a server belongs to another cluster. The first id is trusted.
func (h *history) checkID(clusterID uint64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.evidence.clusterID = cmp.Or(h.evidence.clusterID, clusterID)
	if clusterID != 0 && clusterID != h.evidence.clusterID {
		return &foreignError{clusterID, fmt.Sprintf("it belongs to cluster %x, not %x", clusterID, h.evidence.clusterID)}
	}
	return nil
}

// checkHeader fails if a response comes from another cluster, or from before a revision that was known when the read began.
func (h *history) checkHeader(header *pb.ResponseHeader, known int64) error {
	if header.GetRevision() < known {
		return &foreignError{header.GetClusterId(), fmt.Sprintf("it is at revision %d, after %d was seen", header.GetRevision(), known)}
	}
	return h.checkID(header.GetClusterId())
}

// check checks a server. That needs a quorum only if the server disagrees, since it may just be behind.
func (h *history) check(ctx context.Context, c *memberClient, timeout time.Duration) error {
	if h.known().revision == 0 {
		return nil
	}

	_, err := h.read(ctx, c, timeout, serializable)
	if isForeign(err) || IsAnswer(err) {
		_, err = h.read(ctx, c, timeout, linearizable)
	}
	if IsAnswer(err) {
		return nil // the user may read none of the evidence, and a retry would not help
	}
	return err
}

// read reads the ranges and the facts in one transaction, and fails if the response is not from this history.
func (h *history) read(
	ctx context.Context, c *memberClient, timeout time.Duration, level consistency, ranges ...*pb.RangeRequest,
) (*pb.TxnResponse, error) {
	e := h.known()
	resp, err := c.readRanges(ctx, timeout, level, e.appendRequests(ranges)...)
	if errors.Is(err, rpctypes.ErrCompacted) {
		h.mu.Lock()
		h.evidence.compacted = e.revision
		h.mu.Unlock()
		e.compacted = e.revision
		resp, err = c.readRanges(ctx, timeout, level, e.appendRequests(ranges)...)
	}
	if IsAnswer(err) && level == linearizable {
		e.facts = nil // they are forbidden, or in the server's future, which its revision will show
		resp, err = c.readRanges(ctx, timeout, level, e.appendRequests(ranges)...)
		if IsAnswer(err) {
			h.markRead() // etcd checks the permission after it has reached its quorum
		}
	}
	if err != nil {
		return nil, err
	}

	if err := h.checkHeader(resp.Header, e.revision); err != nil {
		return nil, err
	}
	for i, f := range e.facts {
		if f.refutedBy(resp.Responses[len(ranges)+i].GetResponseRange(), e.compacted) {
			return nil, f.errorFor(resp.Header)
		}
	}
	h.confirm(e.facts)
	if level == linearizable {
		h.markRead()
	}
	return resp, nil
}

func (e *evidence) appendRequests(ranges []*pb.RangeRequest) []*pb.RangeRequest {
	for _, f := range e.facts {
		ranges = append(ranges, f.request(e.compacted))
	}
	if len(ranges) == 0 {
		ranges = append(ranges, singleKey(e.readable))
	}
	return ranges
}

// checkSnapshot checks the keys that w has read against those of each watch on its prefix, including a predecessor's. A contradiction
// becomes a fact, so that the other servers are asked about it.
func (h *history) checkSnapshot(w *Watch, resp *pb.RangeResponse, known int64) error {
	h.mu.Lock()
	h.evidence.readable = w.prefix
	if !slices.Contains(h.watches, w) {
		h.watches = append(h.watches, w)
	}
	watches := slices.Clone(h.watches)
	h.mu.Unlock()

	if err := h.checkHeader(resp.Header, known); err != nil {
		return err
	}
	for _, other := range watches {
		if f, found := other.contradiction(h, w.prefix, resp); found {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.evidence.facts = []fact{f}
			return f.errorFor(resp.Header)
		}
	}
	h.markRead()
	return nil
}

// remove forgets a watch that has ended.
func (h *history) remove(w *Watch) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.watches = slices.DeleteFunc(h.watches, func(other *Watch) bool { return other == w })
}
