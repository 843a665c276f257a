package rpc

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// stream is a manager's stream of watches or of renewals.
type stream struct {
	grpc.ServerStream
	requests *Requests
	member   string
	manager  int
	ctx      context.Context
	end      context.CancelCauseFunc
	inbox    inbox
	// sendLock is a channel because a send may wait for a frozen client, and waiting for a mutex stops virtual time.
	sendLock chan struct{}

	// Requests.mu guards these.
	pending []*pb.WatchCreateRequest // the create requests that etcd has not answered yet, in order
	open    map[int64]*Watch         // by watch ID
	muted   []int64                  // the watches that a fault has cancelled, although etcd still serves them
	behind  int                      // how many muted watches have not got their cancellation yet
}

// Watch is an open watch of a manager.
type Watch struct {
	Manager int

	stream  *stream
	create  *pb.WatchCreateRequest
	created *pb.WatchResponse
}

// Request describes the request that has created the watch.
func (w *Watch) Request() request.Request {
	r, _ := request.Of(w.create)
	return r
}

// Member returns the name of the member that serves the watch.
func (w *Watch) Member() string { return w.stream.member }

// Watches returns the open watches, the oldest first.
func (r *Requests) Watches() []*Watch {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.watches)
}

// serve lets etcd handle a stream, until it ends or a fault ends it.
func (r *Requests) serve(member string, inner grpc.ServerStream, handle func(grpc.ServerStream) error) error {
	manager := wire.Caller(inner.Context())
	if manager < 0 {
		return handle(inner)
	}
	s := &stream{ServerStream: inner, requests: r, member: member, manager: manager, sendLock: make(chan struct{}, 1)}
	s.inbox = inbox{stream: inner, arrive: func(m any) *point.Operation { return r.arrive(inner.Context(), member, "", m) }}
	s.open = map[int64]*Watch{}
	s.ctx, s.end = context.WithCancelCause(inner.Context())
	defer s.end(nil)
	err := handle(s)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches = slices.DeleteFunc(r.watches, func(w *Watch) bool { return w.stream == s })
	if s.ctx.Err() != nil && inner.Context().Err() == nil {
		return context.Cause(s.ctx)
	}
	return err
}

func (s *stream) Context() context.Context { return streamContext{s.ctx, s.ServerStream.Context()} }

// streamContext is a stream's cancellable context, except that Err prefers the error of etcd's own context. etcd uses that error to
// recognize that it has ended a stream for lack of a leader.
type streamContext struct {
	context.Context
	inner context.Context
}

func (c streamContext) Err() error { return cmp.Or(c.inner.Err(), c.Context.Err()) }

// RecvMsg receives the next request. If a fault refuses it, the stream ends.
func (s *stream) RecvMsg(m any) error {
	held, err := s.inbox.next(m)
	if err != nil {
		return err
	}
	if watch, ok := m.(*pb.WatchRequest); ok && watch.GetCreateRequest() != nil {
		create := watch.GetCreateRequest()
		s.requests.mu.Lock()
		s.pending = append(s.pending, create)
		s.requests.mu.Unlock()
		if !wire.OfNothing(create) {
			m = create
		}
	}
	_, err = s.requests.pass(s.ctx, "", m, held, func(context.Context) (any, error) { return nil, nil })
	if err != nil {
		s.end(err)
	}
	return err
}

// SendMsg sends a response to the manager. For each watch response that has events, it first evaluates the watch's failpoint.
func (s *stream) SendMsg(m any) error {
	switch response := m.(type) {
	case *pb.LeaseKeepAliveResponse:
		s.requests.countRenewal(response)
	case *pb.WatchResponse:
		w, muted := s.track(response)
		if muted {
			return nil
		}
		if w != nil && len(response.GetEvents()) > 0 && hasFailpoints() {
			paths := s.requests.paths(s.member, s.manager, w.Request().Kind)
			switch s.requests.Run.Board.Arrive(time.Now(), paths...).Wait(s.ctx.Done()) {
			case point.Reset:
				w.End()
				return nil
			case point.Fail:
				return w.Compact(s.ctx)
			}
		}
	}
	return s.send(m)
}

func (s *stream) send(m any) error {
	select {
	case s.sendLock <- struct{}{}:
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
	defer func() { <-s.sendLock }()
	return s.ServerStream.SendMsg(m)
}

// track updates the list of open watches from a response that creates or cancels one. For any other response on an open watch, it returns
// that watch. muted means that the response must be dropped, because a fault has hit its watch.
func (s *stream) track(response *pb.WatchResponse) (w *Watch, muted bool) {
	r, id := s.requests, response.GetWatchId()
	r.mu.Lock()
	defer r.mu.Unlock()
	w = s.open[id]
	switch {
	case response.GetCreated() && len(s.pending) > 0: // etcd answers create requests in order
		if !response.GetCanceled() {
			s.open[id] = &Watch{s.manager, s, s.pending[0], response}
			r.watches = append(r.watches, s.open[id])
			// A client may choose its own watch IDs, and reuse the ID of a muted watch.
			s.muted = slices.DeleteFunc(s.muted, func(other int64) bool { return other == id })
		}
		s.pending = s.pending[1:]
	case id == allWatches && !response.GetCreated():
		return nil, s.behind > 0 // etcd answers no progress request while a watch of the stream is behind
	case w == nil:
		return nil, slices.Contains(s.muted, id) && !response.GetCanceled()
	case response.GetCanceled():
		w.remove()
	default:
		return w, false
	}
	return nil, false
}

// remove deletes w from the lists of open watches. The caller holds Requests.mu.
func (w *Watch) remove() {
	r := w.stream.requests
	if i := slices.Index(r.watches, w); i >= 0 {
		r.watches = slices.Delete(r.watches, i, i+1)
		delete(w.stream.open, w.created.GetWatchId())
	}
}

// End ends the watch's stream, and so all watches on it. If the client set WithRequireLeader, it gets etcd's "no leader" error. That is the
// only case in which etcd itself ends a stream, so for any other client End closes its connections to the member.
func (w *Watch) End() {
	if slices.Contains(metadata.ValueFromIncomingContext(w.stream.ctx, rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader) {
		w.stream.end(rpctypes.ErrGRPCNoLeader)
		return
	}

	w.stream.requests.Disconnect(w.Manager, w.stream.member)
	w.stream.end(ErrBroken)
}

// Compact simulates a watch that has fallen behind a compaction. It withholds the watch's events, compacts the cluster, and sends the
// cancellation that etcd would send.
func (w *Watch) Compact(ctx context.Context) error {
	s, r, id := w.stream, w.stream.requests, w.created.GetWatchId()
	r.mu.Lock()
	w.remove()
	s.muted = append(s.muted, id)
	s.behind++
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		s.behind--
	}()

	revision, err := r.Compact(ctx)
	if err != nil {
		w.End() // otherwise the muted watch would stay silent forever
		return err
	}
	h := w.created.GetHeader()
	header := &pb.ResponseHeader{ClusterId: h.GetClusterId(), MemberId: h.GetMemberId(), RaftTerm: h.GetRaftTerm()}
	return s.send(&pb.WatchResponse{Header: header, WatchId: id, Canceled: true, CompactRevision: revision})
}
