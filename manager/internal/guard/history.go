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

// history identifies a cluster between two restores. It consists of the cluster id and of writes that the watches have seen. Its methods
// check whether a server has that identity, and vote.go decides when the client switches to a new history. A client inherits the history of
// its Config.Predecessor.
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

// evidence is what a server must agree with to belong to a history. Copy it before a read begins, since the response need not reflect
// anything that is learned later.
type evidence struct {
	// clusterID is zero until a server has answered.
	clusterID uint64
	// revision is the highest revision that a watch or a probe has seen. A linearizable read cannot return a lower one.
	revision int64
	// facts are up to three known writes: the last one that a server has confirmed, the next one seen, and the newest. The newest alone
	// would not reveal a restore, because etcd's gRPC proxy resumes a watch silently, so that write may come from the restored cluster.
	facts []fact
	// Facts at or below the revision compacted may no longer be readable at their own revision. They are compared with the current state of
	// their key, which is a weaker check.
	compacted int64
	// readable is a prefix that the user may read, for a linearizable read when there are no facts.
	readable string
}

// maxFacts is the most facts that a history keeps.
const maxFacts = 3

// foreignError says why a server does not belong to a history.
type foreignError struct {
	// clusterID is the id that the server reported.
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

// setReadable sets the prefix in which a key is read when there are no facts.
func (h *history) setReadable(prefix string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.evidence.readable = prefix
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

// confirm drops the facts that a server has agreed with, except the last of them, which is enough for later checks.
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

// check fails if the server does not belong to this history. It first tries a serializable read, which needs no quorum. A server that
// disagrees may just be behind, so check then repeats the read linearizably.
func (h *history) check(ctx context.Context, c *memberClient, timeout time.Duration) error {
	if h.known().revision == 0 {
		return nil
	}

	_, err := h.read(ctx, c, timeout, serializable)
	if isForeign(err) || IsAnswer(err) {
		_, err = h.read(ctx, c, timeout, linearizable)
	}
	if IsAnswer(err) {
		// The user may not read the keys that the check needs, and a retry would not help.
		return nil
	}
	return err
}

// read reads the keys of the facts, or any one key if there are no facts. It fails if a response is not from this history.
func (h *history) read(ctx context.Context, c *memberClient, timeout time.Duration, level consistency) (*pb.ResponseHeader, error) {
	e := h.known()
	resp, err := e.read(ctx, c, timeout, level)
	if errors.Is(err, rpctypes.ErrCompacted) {
		h.mu.Lock()
		h.evidence.compacted = e.revision
		h.mu.Unlock()
		e.compacted = e.revision
		resp, err = e.read(ctx, c, timeout, level)
	}
	if IsAnswer(err) && level == linearizable {
		// Retry without the facts. Either the user may not read their keys, or the server has not reached their revisions, which
		// checkHeader will detect.
		e.facts = nil
		resp, err = e.read(ctx, c, timeout, level)
		if IsAnswer(err) {
			// Even a denied read proves a quorum, because etcd checks permissions only after the quorum has confirmed the read.
			h.markRead()
		}
	}
	if err != nil {
		return nil, err
	}

	for _, r := range resp {
		if err := h.checkHeader(r.Header, e.revision); err != nil {
			return nil, err
		}
	}
	for i, f := range e.facts {
		if f.refutedBy(resp[i], e.compacted) {
			return nil, f.errorFor(resp[i].Header)
		}
	}

	header := resp[0].Header
	h.confirm(e.facts)
	if level == linearizable {
		h.markRead()
		h.record(header.Revision, fact{})
	}
	return header, nil
}

// read returns a response for each fact, or for one readable key if there are no facts. All reads have the same level, because etcd's gRPC
// proxy answers serializable reads from its cache, and such an outdated answer would look like a restore.
func (e *evidence) read(ctx context.Context, c *memberClient, timeout time.Duration, level consistency) ([]*pb.RangeResponse, error) {
	var requests []*pb.RangeRequest
	for _, f := range e.facts {
		requests = append(requests, f.request(e.compacted))
	}
	if len(requests) == 0 {
		requests = append(requests, singleKey(e.readable))
	}
	for _, request := range requests {
		request.Serializable = level == serializable
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	responses, err := ReadAll(ctx, c.kv(), requests)
	return responses, requestError(ctx, err)
}

// checkSnapshot checks the keys that w has read against the keys of every watch on the same prefix, including the watches of a predecessor
// client. A contradiction is stored as a fact, so that the other servers are checked against it too.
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
