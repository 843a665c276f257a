package wire

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// watchStream is a stream of watches. It counts what the client sends on it, and checks the responses against etcd's watch guarantees.
type watchStream struct {
	grpc.ClientStream
	caller        caller
	requireLeader bool
	history       *streamHistory // nil for a stream of the JSON API
	// release stops the callback that endWith registered. It is nil for a stream of the JSON API.
	release func() bool

	mu      sync.Mutex
	pending []pendingWatch   // the create requests without a response yet, in order
	open    map[int64]*watch // by watch ID
}

// pendingWatch is a request for a watch that has no response yet.
type pendingWatch struct {
	create *pb.WatchCreateRequest
	call   pendingCall
	index  int // the watch's index in the delivery log, or -1 if it is not logged
}

// OfNothing reports whether a request is for a watch on an empty key range. etcd rejects such a watch immediately, so clients use it as a
// probe of whether the stream's member responds.
func OfNothing(create *pb.WatchCreateRequest) bool {
	key, end := string(create.GetKey()), string(create.GetRangeEnd())
	return end != "" && end != "\x00" && end <= key
}

// SendMsg sends a request.
func (s *watchStream) SendMsg(m any) error {
	if request, ok := m.(*pb.WatchRequest); ok && request.GetCreateRequest() != nil {
		s.caller.paceFlood(pb.Watch_Watch_FullMethodName, request.GetCreateRequest())
	}

	what := delivery.Requests
	if create := s.onSend(m); create != nil && !OfNothing(create) {
		what = delivery.Watches
	}
	s.caller.recordSend(what, pb.Watch_Watch_FullMethodName)
	return s.history.send(s.ClientStream, m)
}

// onSend notes a request, and returns the watch that it creates, if any.
func (s *watchStream) onSend(m any) *pb.WatchCreateRequest {
	request, _ := m.(*pb.WatchRequest)
	s.mu.Lock()
	defer s.mu.Unlock()

	// Log a cancellation when the client requests it, because etcd may never confirm it.
	if cancel := request.GetCancelRequest(); cancel != nil && s.open[cancel.GetWatchId()] != nil {
		s.logWatch(s.open[cancel.GetWatchId()].index, (*delivery.Log).CancelWatch)
	}

	create := request.GetCreateRequest()
	if create != nil {
		p := pendingWatch{create: create, call: s.caller.beginCall(pb.Watch_Watch_FullMethodName), index: -1}
		if !OfNothing(create) {
			keys := delivery.Range{Key: string(create.GetKey()), End: string(create.GetRangeEnd())}
			s.caller.log(func(l *delivery.Log) { p.index = l.BeginWatch(keys) })
		}
		s.pending = append(s.pending, p)
	}
	return create
}

// logWatch updates a watch in the delivery log, if it is there.
func (s *watchStream) logWatch(index int, update func(*delivery.Log, int)) {
	if index >= 0 {
		s.caller.log(func(l *delivery.Log) { update(l, index) })
	}
}

// RecvMsg receives the next response.
func (s *watchStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	s.history.onRecvMsg(s.ClientStream, m, err)
	// clientv3 cancels the whole stream when its last watch ends.
	if status.Code(err) == codes.Canceled {
		s.cancelAll()
	}
	if err != nil {
		s.release()
		s.closeAll()
	} else if response, ok := m.(*pb.WatchResponse); ok {
		s.onRecv(response)
	}
	return err
}

// endWith arranges for the end of the stream to be recorded when ctx ends. RecvMsg alone could miss the end, because clientv3 does not call
// it again if a response arrives just as clientv3 closes the stream.
func (s *watchStream) endWith(ctx context.Context) {
	s.release = context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			s.cancelAll()
		}
		s.closeAll()
		s.history.onEnd(s.member(), status.FromContextError(ctx.Err()).Err())
	})
}

// cancelAll records that the client has ended all watches of the stream.
func (s *watchStream) cancelAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.open {
		s.logWatch(w.index, (*delivery.Log).CancelWatch)
	}
}

// closeAll records the end of the stream.
func (s *watchStream) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.open {
		s.closeWatch(id, "")
	}
	for _, p := range s.pending {
		if !OfNothing(p.create) {
			p.call.recordTarget(s.member(), p.create.GetKey(), p.create.GetRangeEnd())
		}
		p.call.end(true)
		s.logWatch(p.index, (*delivery.Log).EndWatch)
	}
	s.pending = nil
}

// member returns the name of the member that served the stream. Call it only after the stream has ended, because calling the stream's
// Context method disables gRPC's transparent retries.
func (s *watchStream) member() string {
	var to *peer.Peer
	if s.ClientStream != nil { // a stream of the JSON API has no gRPC stream
		to, _ = peer.FromContext(s.Context())
	}
	return s.caller.member(to)
}

// closeWatch records the end of a watch. why is etcd's reason for canceling the watch, or "". The caller holds s.mu.
func (s *watchStream) closeWatch(id int64, why string) {
	w := s.open[id]
	delete(s.open, id)
	if w != nil {
		s.logWatch(w.index, (*delivery.Log).EndWatch)
	}
	s.caller.log(func(l *delivery.Log) {
		l.RecordError("Watch", (*pb.WatchCreateRequest)(nil), why)
		if w != nil && w.keyRange != nil {
			l.RecordWatchEnd(s.caller.process, *w.keyRange, why != "")
		}
	})
}

func (s *watchStream) onRecv(r *pb.WatchResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.GetCreated() && len(s.pending) > 0 {
		// etcd responds to create requests in order, so this response belongs to the oldest pending request.
		create := s.pending[0].create
		s.pending[0].call.end(r.GetCanceled() && !OfNothing(create))
		w := s.caller.newWatch(create, r, s.caller.Recorder.Now())
		w.index = s.pending[0].index
		s.open[r.GetWatchId()], s.pending = w, s.pending[1:]
		s.logConfirmation(w, create)
		keys := delivery.Range{Key: w.key, End: string(create.GetRangeEnd())}
		switch {
		case r.GetCanceled():
		case slices.Contains(create.GetFilters(), pb.WatchCreateRequest_NOPUT):
			s.caller.log(func(l *delivery.Log) { l.RecordDeletionWatch(keys) })
		default:
			w.keyRange = &keys
			start := delivery.Start{Range: keys, Revision: w.start, FromNow: create.GetStartRevision() == 0, RequireLeader: s.requireLeader}
			s.caller.log(func(l *delivery.Log) { l.RecordWatch(s.caller.process, start) })
		}
	}
	switch {
	case r.GetCompactRevision() > 0:
		s.closeWatch(r.GetWatchId(), rpctypes.ErrCompacted.Error())
		return
	case r.GetCanceled():
		s.closeWatch(r.GetWatchId(), r.GetCancelReason())
		return
	case len(r.GetEvents()) > 0:
		s.caller.logOnDelivery(func(l *delivery.Log) {
			for _, e := range r.GetEvents() {
				key := delivery.Range{Key: string(e.GetKv().GetKey())}
				l.RecordDelivery(s.caller.process, key, e.GetKv().GetModRevision(), delivery.Event)
			}
		})
	}
	if w, ok := s.open[r.GetWatchId()]; ok {
		s.deliver(w, r)
	} else if r.GetWatchId() == -1 { // a response to a progress request applies to all watches of the stream
		for _, w := range s.open {
			s.deliver(w, r)
		}
	}
}

// logConfirmation records that etcd has responded to a create request. A request for an empty range is a probe of the whole stream, so its
// response confirms all watches on the stream. The caller holds s.mu.
func (s *watchStream) logConfirmation(created *watch, create *pb.WatchCreateRequest) {
	for _, w := range s.open {
		if w == created || OfNothing(create) {
			s.logWatch(w.index, (*delivery.Log).ConfirmWatch)
		}
	}
}

// deliver records a response on one watch, and the guarantees that it breaks. The caller holds s.mu.
func (s *watchStream) deliver(w *watch, r *pb.WatchResponse) {
	if !r.GetCreated() {
		s.logWatch(w.index, (*delivery.Log).RecordWatchResponse)
	}
	for _, problem := range w.check(r) {
		member := s.caller.Named(r.GetHeader().GetMemberId())
		s.caller.Recorder.Broken(delivery.Broken{Cluster: s.caller.Cluster, Member: member, Key: w.key, Opened: w.opened, Problem: problem})
	}
}

// newWatch begins to check a watch that was created.
func (w *Wire) newWatch(create *pb.WatchCreateRequest, created *pb.WatchResponse, opened time.Duration) *watch {
	start := create.GetStartRevision()
	if start == 0 {
		start = created.GetHeader().GetRevision() + 1
	}
	one := &watch{key: string(create.GetKey()), opened: opened, start: start, reached: start - 1, fragments: create.GetFragment()}
	if len(create.GetFilters()) == 0 {
		one.coverage = w.coverageFor(one.key + "\x00" + string(create.GetRangeEnd()))
	}
	return one
}

// coverageFor returns the coverage of a range of keys.
func (w *Wire) coverageFor(keys string) *coverage {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ranges == nil {
		w.ranges = map[string]*coverage{}
	}
	c, ok := w.ranges[keys]
	if !ok {
		c = &coverage{}
		w.ranges[keys] = c
	}
	return c
}

// watch is the state that is needed to check one watch's responses against etcd's guarantees.
type watch struct {
	key      string
	opened   time.Duration
	start    int64
	index    int             // the watch's index in the delivery log, or -1 if it is not logged
	keyRange *delivery.Range // nil for a watch that receives no puts
	coverage *coverage       // nil for a watch that filters out puts or deletes

	// reached is the revision up to which the watch has received all events. Events and progress responses advance it.
	reached   int64
	last      int64 // the revision of the last event
	keys      map[string]bool
	fragments bool
}
