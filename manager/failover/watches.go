package failover

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// This file decides whether the watches of a stream survive a move. It has no clock, lock or network.
//
// clientv3 resumes a watch after its last response, and the watch ends if etcd has compacted that revision. So a stream requests progress,
// and keeps the answers. When it moves, each watch that is behind them gets a bookmark, which is an ordinary progress notification:
//
//	revision    10            50            70
//	            last event    compaction    last answer    the bookmark says 69, and clientv3 resumes at 70
//
// It gets one without a compaction too, since a replay harms every client of the member. etcd reads the revisions under the lock that
// writes need, and again for each batch of watches that resumes. Even a few revisions can hold a bulk load.

const (
	// allWatches is the watch id in the answer to a progress request.
	allWatches = -1
	// maxPendingAnswers is how many answers can be on their way. Further requests without an answer count as dropped.
	maxPendingAnswers = 30
	// maxEarlyRequests limits earlyRequest in each round, since etcd looks at all watches of the stream for each.
	maxEarlyRequests = 10
)

// hasTrueProgress reports whether a version of etcd is 3.5.13 or later. Before that, progress overtakes events (etcd #15220), or one
// request blocks all later ones (#17507).
func hasTrueProgress(version string) bool {
	var major, minor, patch int
	_, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch)
	return err == nil && slices.Compare([]int{major, minor, patch}, []int{3, 5, 13}) >= 0
}

// history is what a healthy member can still replay.
type history struct {
	// start is the oldest revision at which a watch is known to resume.
	start int64
	// header is that of the member's response, or nil.
	header *pb.ResponseHeader
}

var unknownHistory = history{start: math.MaxInt64}

// continues reports whether the member has the same data that an earlier response came from, and not a restored backup.
func (h history) continues(earlier *pb.ResponseHeader) bool {
	if h.header == nil || h.header.ClusterId != earlier.ClusterId {
		return false
	}
	return h.header.Revision >= earlier.Revision && h.header.RaftTerm >= earlier.RaftTerm
}

// watch is a watch that etcd has confirmed.
type watch struct {
	key []byte
	// next is the revision at which clientv3 would resume it.
	next int64
	// hasStart is true if it was requested with a revision. created is the revision of its confirmation.
	hasStart bool
	created  int64
	// olderAnswers is how many of the next answers may be from before the watch. Its confirmation can overtake them, but its events cannot.
	olderAnswers int
	// progress is the last answer that covers it, or nil.
	progress *pb.ResponseHeader
}

// watchSet follows the messages of a stream as clientv3 does.
type watchSet struct {
	unconfirmed []*pb.WatchCreateRequest
	watches     map[int64]*watch
	// fragmented is true between two fragments. clientv3 would take a bookmark for the last one.
	fragmented bool

	// Progress requests have no id, and etcd drops some. So the nth answer belongs to the nth request, or to a later one.
	requests, answers int
	hasOwnRequests    bool
	// callersAnswers is how many of the next answers may belong to the caller.
	callersAnswers int
	// earlyRequestsLeft is zero until the first regular request.
	earlyRequestsLeft int
}

func newWatchSet() *watchSet { return &watchSet{watches: make(map[int64]*watch)} }

// send records a request of the caller.
func (s *watchSet) send(request *pb.WatchRequest) {
	switch r := request.GetRequestUnion().(type) {
	case *pb.WatchRequest_CreateRequest:
		s.unconfirmed = append(s.unconfirmed, r.CreateRequest)
	case *pb.WatchRequest_CancelRequest:
		delete(s.watches, r.CancelRequest.GetWatchId())
	case *pb.WatchRequest_ProgressRequest:
		s.requests++
		s.callersAnswers = max(s.callersAnswers+1, s.pendingAnswers())
	}
}

// pendingAnswers returns how many answers may be on their way.
func (s *watchSet) pendingAnswers() int { return min(s.requests-s.answers, maxPendingAnswers) }

// regularRequest returns the progress request of a round, or nil.
func (s *watchSet) regularRequest() *pb.WatchRequest {
	s.earlyRequestsLeft = maxEarlyRequests
	return s.ownRequest()
}

// earlyRequest returns a progress request to send before a request of the caller, or nil. A watch that starts after the current revision
// silences its stream until the next write (etcd #20242), so the last answer must be recent by then.
func (s *watchSet) earlyRequest(next *pb.WatchRequest) *pb.WatchRequest {
	if s.earlyRequestsLeft == 0 || next.GetCreateRequest().GetStartRevision() == 0 {
		return nil
	}
	s.earlyRequestsLeft--
	return s.ownRequest()
}

// ownRequest records and returns a progress request whose answer the caller does not get. It returns nil if there is no watch.
func (s *watchSet) ownRequest() *pb.WatchRequest {
	if len(s.watches) == 0 {
		return nil
	}

	s.requests++
	s.hasOwnRequests = true
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
}

// action is what a stream does with a response.
type action int

const (
	deliver action = iota
	drop
	// dropAndRepeat also requests progress again, since the caller still waits for an answer.
	dropAndRepeat
)

// receive records a response, and returns what to do with it.
func (s *watchSet) receive(r *pb.WatchResponse) action {
	s.fragmented = r.Fragment
	w := s.watches[r.WatchId]
	switch {
	case r.Created:
		s.confirm(r)
	case r.Canceled:
		delete(s.watches, r.WatchId)
	case r.WatchId == allWatches:
		return s.receiveProgress(r.Header)
	case w == nil || r.Fragment:
	case len(r.Events) > 0:
		w.next = r.Events[len(r.Events)-1].Kv.ModRevision + 1
		w.olderAnswers = 0
	default:
		w.next = r.Header.GetRevision() + 1
	}
	return deliver
}

func (s *watchSet) confirm(r *pb.WatchResponse) {
	if len(s.unconfirmed) == 0 {
		return
	}
	request := s.unconfirmed[0]
	s.unconfirmed = s.unconfirmed[1:]
	if r.Canceled {
		return
	}

	revision := r.Header.GetRevision()
	s.watches[r.WatchId] = &watch{
		key:          request.GetKey(),
		next:         cmp.Or(request.GetStartRevision(), revision),
		hasStart:     request.GetStartRevision() != 0,
		created:      revision,
		olderAnswers: s.pendingAnswers(),
	}
}

// receiveProgress records an answer. clientv3 shows it to all watches of the stream and resumes them after it, so the caller must not get
// an answer to our own request that is older than a watch with a start revision.
func (s *watchSet) receiveProgress(header *pb.ResponseHeader) action {
	s.answers++
	tooOld := false
	for _, w := range s.watches {
		covered := w.recordAnswer(header)
		if !covered && w.hasStart {
			tooOld = true
		}
	}

	if s.hasOwnRequests && s.callersAnswers == 0 {
		return drop
	}
	if s.hasOwnRequests && tooOld {
		return dropAndRepeat
	}

	s.callersAnswers = max(s.callersAnswers-1, 0)
	for _, w := range s.watches {
		w.next = header.GetRevision() + 1
	}
	return deliver
}

// recordAnswer keeps an answer if it is certainly newer than the watch, and reports whether it is.
func (w *watch) recordAnswer(header *pb.ResponseHeader) bool {
	if w.olderAnswers > 0 && header.GetRevision() <= w.created {
		w.olderAnswers--
		return false
	}

	w.progress = header
	return true
}

// oldest returns the watch that a compaction would end first.
func (s *watchSet) oldest() (oldest watch, ok bool) {
	for _, w := range s.watches {
		if !ok || w.next < oldest.next {
			oldest = *w
			ok = true
		}
	}
	return oldest, ok
}

// survives reports whether every watch can resume in h, with a bookmark if it needs one.
func (s *watchSet) survives(h history) bool {
	for _, w := range s.watches {
		if w.next < h.start && !s.canSkip(w, h) {
			return false
		}
	}
	return true
}

// canSkip reports whether w has had all of its events up to the start of h.
func (s *watchSet) canSkip(w *watch, h history) bool {
	if s.fragmented || w.progress == nil {
		return false
	}
	return w.progress.Revision >= h.start && h.continues(w.progress)
}

// bookmarks returns one for each watch that can skip to its last progress in h.
func (s *watchSet) bookmarks(h history) (all []*pb.WatchResponse) {
	for _, id := range slices.Sorted(maps.Keys(s.watches)) {
		w := s.watches[id]
		if !s.canSkip(w, h) || w.next >= w.progress.Revision {
			continue
		}

		last := w.progress
		revision := last.Revision - 1 // a watch that resumes after the current revision would silence its stream
		header := &pb.ResponseHeader{ClusterId: last.ClusterId, MemberId: last.MemberId, RaftTerm: last.RaftTerm, Revision: revision}
		all = append(all, &pb.WatchResponse{WatchId: id, Header: header})
	}
	return all
}
