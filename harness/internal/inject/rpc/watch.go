// Package rpc injects faults into gRPC calls. The interceptors of a [Member] evaluate its failpoints for watches, lease keepalives and
// unary calls, and record which watches it serves. Every engine installs them with [Member.ServerOptions]. [Requests] counts the requests
// of each manager, and lets a fault take over selected ones. [Refusal] and [DropResponse] do the same on the side of the client.
package rpc

import (
	"context"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/internal/client/wire"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// Member is the member whose traffic is intercepted.
type Member struct {
	Board    *point.Board
	Recorder *recorder.Recorder
	Cluster  string
	Name     string
}

// ServerOptions returns the options to give the member's gRPC server.
func (m Member) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{grpc.ChainStreamInterceptor(m.interceptStream), grpc.ChainUnaryInterceptor(m.interceptUnary)}
}

func (m Member) path(n point.Name) point.Path { return m.Board.Path(m.Cluster, m.Name, n) }

// recordMessage records that a message from or to the caller has reached a failpoint. A fault there that gets no message tests nothing.
func (m Member) recordMessage(ctx context.Context, at point.Name) {
	m.Recorder.Of(wire.Caller(ctx)).UpdateDeliveryLog(m.Cluster, func(l *delivery.Log) { l.RecordMessage(m.Name, string(at)) })
}

// pass takes a message through a failpoint, as [point.Board.Pass] does.
func (m Member) pass(ctx context.Context, at point.Name) point.Kind {
	return m.wait(ctx, at, m.Board.Arrive(time.Now(), m.path(at)))
}

// wait blocks while a failpoint holds a message. It records a held message twice, because a fault that begins meanwhile hits it too.
func (m Member) wait(ctx context.Context, at point.Name, message *point.Operation) point.Kind {
	m.recordMessage(ctx, at)
	if message.Waits() {
		defer m.recordMessage(ctx, at)
	}
	return message.Wait(ctx.Done())
}

func (m Member) interceptStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	switch info.FullMethod {
	case pb.Watch_Watch_FullMethodName:
	case pb.Lease_LeaseKeepAlive_FullMethodName:
		return handle(srv, &keepAliveStream{ServerStream: ss, member: m})
	default:
		return handle(srv, ss)
	}
	w := &watchStream{
		ServerStream: ss,
		member:       m,
		manager:      wire.Caller(ss.Context()),
		done:         make(chan struct{}),
		sendLock:     make(chan struct{}, 1),
		open:         map[int64]servedWatch{},
		held:         map[int64][]heldEvents{},
	}
	defer w.close()
	return handle(srv, w)
}

// watchStream wraps the server side of a gRPC watch stream, and passes each request and response through the member's failpoints. Events
// that a failpoint holds wait in a queue for their watch, and other responses can overtake them. The member then looks alive although its
// events do not arrive.
type watchStream struct {
	grpc.ServerStream
	member  Member
	manager int // the number of the manager that calls
	done    chan struct{}
	// sendLock is held while a message is sent. It is a channel, not a mutex: a send may wait for a frozen client, and a
	// goroutine that waits for a mutex stops virtual time.
	sendLock chan struct{}

	mu        sync.Mutex
	pending   []*pb.WatchCreateRequest // the create requests without a response yet, in order
	open      map[int64]servedWatch
	held      map[int64][]heldEvents // the queued event responses, by watch ID
	releasers sync.WaitGroup
}

// servedWatch is a watch that the member serves.
type servedWatch struct {
	*recorder.OpenWatch
	key string
}

// heldEvents is a watch response with events that is held at a failpoint.
type heldEvents struct {
	response *pb.WatchResponse
	*point.Operation
}

// RecvMsg receives the next request that the failpoints let through.
func (w *watchStream) RecvMsg(m any) error {
	for {
		if err := w.ServerStream.RecvMsg(m); err != nil {
			return err
		}
		request, ok := m.(*pb.WatchRequest)
		if !ok {
			return nil
		}
		if create := request.GetCreateRequest(); create != nil {
			if !wire.OfNothing(create) && w.member.pass(w.Context(), point.WatchCreate) == point.Drop {
				continue
			}
			w.mu.Lock()
			w.pending = append(w.pending, create)
			w.mu.Unlock()
		}
		if request.GetProgressRequest() != nil && w.member.pass(w.Context(), point.ProgressRequest) == point.Drop {
			continue
		}
		return nil
	}
}

// SendMsg sends a response, drops it, or queues it, as the failpoints decide.
func (w *watchStream) SendMsg(m any) error {
	response, ok := m.(*pb.WatchResponse)
	if !ok {
		return w.ServerStream.SendMsg(m)
	}
	switch {
	case response.GetCreated() || response.GetCanceled():
		w.recordOpenClose(response)
	case len(response.GetEvents()) == 0:
		if w.member.pass(w.Context(), point.ProgressResponse) == point.Drop {
			return nil
		}
	default:
		if w.dropOrQueue(response) {
			return nil
		}
	}
	return w.send(response)
}

// send sends one response. It blocks while another is being sent.
func (w *watchStream) send(r *pb.WatchResponse) error {
	select {
	case w.sendLock <- struct{}{}:
	case <-w.Context().Done():
		return w.Context().Err()
	}
	defer func() { <-w.sendLock }()
	w.recordResponse(r)
	return w.ServerStream.SendMsg(r)
}

// dropOrQueue applies the watch-event failpoints to a response with events. It drops the response, or queues it if it is delayed or if
// earlier events of its watch are still queued. It returns false if the caller should send the response now.
func (w *watchStream) dropOrQueue(r *pb.WatchResponse) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	id := r.GetWatchId()
	// A delay counts from now, and not from when the response reaches the head of the queue. Delays therefore do not add up.
	all, ofKey := w.member.path(point.WatchEvent), w.member.path(point.WatchEvent.OfKey(w.open[id].key))
	events := w.member.Board.Arrive(time.Now(), all, ofKey)
	if !events.Waits() && len(w.held[id]) == 0 {
		return events.Wait(w.done) == point.Drop
	}

	w.held[id] = append(w.held[id], heldEvents{r, events})
	if len(w.held[id]) == 1 {
		w.releasers.Go(func() { w.release(id) })
	}
	return true
}

// release sends the queued responses of a watch, each when its failpoints release it, until the queue is empty.
func (w *watchStream) release(id int64) {
	for {
		w.mu.Lock()
		next := w.held[id][0]
		w.mu.Unlock()
		kind := next.Wait(w.done)
		if kind == point.Reset {
			return // the stream has ended
		}
		if kind != point.Drop && w.send(next.response) != nil {
			return
		}
		w.mu.Lock()
		w.held[id] = w.held[id][1:]
		empty := len(w.held[id]) == 0
		w.mu.Unlock()
		if empty {
			return
		}
	}
}

// recordOpenClose records that a watch was opened or closed.
func (w *watchStream) recordOpenClose(r *pb.WatchResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.GetCreated() && len(w.pending) > 0 {
		// etcd responds to create requests in order, so this response belongs to the oldest pending request.
		create := w.pending[0]
		w.pending = w.pending[1:]
		if wire.OfNothing(create) {
			return
		}
		ahead := create.GetStartRevision() > r.GetHeader().GetRevision()
		key := string(create.GetKey())
		w.open[r.GetWatchId()] = servedWatch{w.member.Recorder.Of(w.manager).Watch(w.member.Cluster, w.member.Name, key, ahead), key}
	}
	if r.GetCanceled() {
		if watch, ok := w.open[r.GetWatchId()]; ok {
			watch.Close()
			delete(w.open, r.GetWatchId())
		}
	}
}

// recordResponse records that a response was sent on its watch. The response to a progress request has watch ID -1, and counts for all
// watches of the stream. Nothing is recorded while a network fault blocks all data to the client.
func (w *watchStream) recordResponse(r *pb.WatchResponse) {
	if w.member.Board.Stops(w.member.path(point.ClientWrite)) || w.member.Board.Stops(w.member.path(point.ClientWrite.Of(w.manager))) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if watch, ok := w.open[r.GetWatchId()]; ok {
		watch.Sent()
	} else if r.GetWatchId() == -1 { // a response to a progress request applies to all watches of the stream
		for _, watch := range w.open {
			watch.Sent()
		}
	}
}

// close stops the goroutines that send queued events, and then records that the stream's watches are closed.
func (w *watchStream) close() {
	close(w.done)
	w.releasers.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, watch := range w.open {
		watch.Close()
	}
}
