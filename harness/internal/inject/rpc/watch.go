// Package rpc injects faults into gRPC calls. The interceptors of a [Member] evaluate its failpoints for watches, lease keepalives and
// unary calls, and record which watches it serves. Every engine installs them with [Member.ServerOptions]. [Requests] counts the requests
// of each manager, and lets a fault take over selected ones. [Refusal] and [DropResponse] do the same on the side of the client.
package rpc

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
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

// arrive evaluates a failpoint for a message that has just reached it.
func (m Member) arrive(at point.Name) *point.Operation { return m.Board.Arrive(time.Now(), m.path(at)) }

// wait is [await] for a message at one of the member's failpoints. It records a held message twice, because a fault that begins meanwhile
// hits it too.
func (m Member) wait(ctx context.Context, at point.Name, message *point.Operation) (point.Kind, error) {
	m.recordMessage(ctx, at)
	if message.Waits() {
		defer m.recordMessage(ctx, at)
	}
	return await(ctx, message)
}

// await blocks while the failpoints hold a message, and returns their decision. If the message's caller has left meanwhile, await also
// returns the error with which the call must end.
func await(ctx context.Context, message *point.Operation) (point.Kind, error) {
	kind := message.Wait(ctx.Done())
	if kind == point.Abandoned {
		return kind, contextError(ctx)
	}
	return kind, nil
}

func (m Member) interceptStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	switch info.FullMethod {
	case pb.Watch_Watch_FullMethodName:
	case pb.Lease_LeaseKeepAlive_FullMethodName:
		return handle(srv, newKeepAliveStream(m, ss))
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
		events:       map[int64]*heldEvents{},
		newest:       map[int64]int64{},
	}
	w.requests = inbox{stream: ss, arrive: w.arrive}
	defer w.close()
	return handle(srv, w)
}

// watchStream wraps the server side of a gRPC watch stream, and passes each request and response through the member's failpoints. Events
// that a failpoint holds wait in a queue for their watch, and other responses can overtake them. The member then looks alive although its
// events do not arrive. Progress responses have a queue of their own.
type watchStream struct {
	grpc.ServerStream
	member   Member
	manager  int // the number of the manager that calls
	done     chan struct{}
	requests inbox
	progress point.Queue
	// sendLock is held while a message is sent. It is a channel, not a mutex: a send may wait for a frozen client, and a
	// goroutine that waits for a mutex stops virtual time.
	sendLock chan struct{}
	newest   map[int64]int64 // by watch ID, the revision of the last event that was sent; guarded by sendLock
	created  atomic.Int64    // how many watches have been created

	mu      sync.Mutex
	pending []*pb.WatchCreateRequest // the create requests without a response yet, in order
	open    map[int64]servedWatch
	events  map[int64]*heldEvents // by watch ID
}

// heldEvents are the responses with events that wait at a failpoint, for one watch.
type heldEvents struct {
	point.Queue
	// done is closed when the watch ends.
	done chan struct{}
}

// allWatches is the watch ID of the response to a progress request, which applies to all watches of the stream.
const allWatches = -1

// servedWatch is a watch that the member serves.
type servedWatch struct {
	*recorder.OpenWatch
	key string
}

// pointOf returns the failpoint that a request must pass, or "" if there is none.
func pointOf(request *pb.WatchRequest) point.Name {
	switch create := request.GetCreateRequest(); {
	case create != nil && !wire.OfNothing(create):
		return point.WatchCreate
	case request.GetProgressRequest() != nil:
		return point.ProgressRequest
	}
	return ""
}

func (w *watchStream) arrive(request any) *point.Operation {
	if at := pointOf(request.(*pb.WatchRequest)); at != "" {
		return w.member.arrive(at)
	}
	return nil
}

// RecvMsg receives the next request that the failpoints let through.
func (w *watchStream) RecvMsg(m any) error {
	request := m.(*pb.WatchRequest)
	for {
		held, err := w.requests.next(request)
		if err != nil {
			return err
		}
		kind := point.Pass
		if held != nil {
			if kind, err = w.member.wait(w.Context(), pointOf(request), held); err != nil {
				return err
			}
		}
		if kind != point.Drop {
			break
		}
	}

	if create := request.GetCreateRequest(); create != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.pending = append(w.pending, create)
	}
	return nil
}

// SendMsg sends a response, drops it, or queues it, as the failpoints decide.
func (w *watchStream) SendMsg(m any) error {
	response := m.(*pb.WatchResponse)
	switch {
	case response.GetCreated():
		w.recordOpenClose(response)
		return w.send(response)
	case response.GetCanceled():
		w.discardEvents(response.GetWatchId())
		w.recordOpenClose(response)
		return w.send(response)
	case len(response.GetEvents()) == 0:
		return w.sendProgress(response)
	}
	return w.sendEvents(response)
}

// sendEvents passes a response with events through the watch-event failpoints.
func (w *watchStream) sendEvents(r *pb.WatchResponse) error {
	id := r.GetWatchId()
	w.mu.Lock()
	if w.events[id] == nil {
		w.events[id] = &heldEvents{done: make(chan struct{})}
	}
	queue, key := w.events[id], w.open[id].key
	w.mu.Unlock()

	events := w.member.Board.Arrive(time.Now(), w.member.path(point.WatchEvent), w.member.path(point.WatchEvent.OfKey(key)))
	if queue.Holds(events) {
		queue.Add(queue.done, events, func(k point.Kind) bool { return w.sendIfPassed(k, r) == nil })
		return nil
	}
	return w.sendIfPassed(events.Outcome(), r)
}

// discardEvents discards the held events of a watch that ends, and blocks until none of them can be sent any more.
//
// etcd sends no event on a watch that it has cancelled, and a watch that is behind never gets the events that it lacks. If the events
// stayed in their queue, they would reach or hold up a later watch with the same ID.
func (w *watchStream) discardEvents(id int64) {
	w.mu.Lock()
	queue := w.events[id]
	delete(w.events, id)
	w.mu.Unlock()
	if queue != nil {
		close(queue.done)
		queue.Wait()
	}
}

// sendProgress passes a progress response through its failpoint.
//
// A response that was held must still be true when it is sent; see also noteRevision. If a watch was created meanwhile, the response is
// dropped, just as etcd ignores a progress request while a watch is catching up.
func (w *watchStream) sendProgress(r *pb.WatchResponse) error {
	w.member.recordMessage(w.Context(), point.ProgressResponse)
	progress := w.member.arrive(point.ProgressResponse)
	if !w.progress.Holds(progress) {
		return w.sendIfPassed(progress.Outcome(), r)
	}

	createdBefore := w.created.Load()
	w.progress.Add(w.done, progress, func(k point.Kind) bool {
		w.member.recordMessage(w.Context(), point.ProgressResponse)
		return w.created.Load() > createdBefore || w.sendIfPassed(k, r) == nil
	})
	return nil
}

// noteRevision remembers the revision of the events in a response. It raises the revision of a progress response to that of the events
// which have overtaken it, since clientv3 would otherwise resume its watch before those events. The caller holds sendLock.
func (w *watchStream) noteRevision(r *pb.WatchResponse) {
	id := r.GetWatchId()
	if events := r.GetEvents(); len(events) > 0 {
		w.newest[id] = events[len(events)-1].GetKv().GetModRevision()
		w.newest[allWatches] = max(w.newest[allWatches], w.newest[id])
	} else if !r.GetCreated() && !r.GetCanceled() {
		r.Header.Revision = max(r.Header.Revision, w.newest[id])
	}
}

func (w *watchStream) sendIfPassed(k point.Kind, r *pb.WatchResponse) error {
	if k != point.Pass {
		return nil
	}
	return w.send(r)
}

// send sends one response. It blocks while another is being sent.
func (w *watchStream) send(r *pb.WatchResponse) error {
	select {
	case w.sendLock <- struct{}{}:
	case <-w.Context().Done():
		return w.Context().Err()
	}
	defer func() { <-w.sendLock }()
	w.noteRevision(r)
	w.recordResponse(r)
	return w.ServerStream.SendMsg(r)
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
		w.created.Add(1)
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

// recordResponse records that a response was sent on its watch. The response to a progress request counts for all watches of the
// stream. Nothing is recorded while a network fault blocks all data to the client.
func (w *watchStream) recordResponse(r *pb.WatchResponse) {
	if w.member.Board.Stops(w.member.path(point.ClientWrite)) || w.member.Board.Stops(w.member.path(point.ClientWrite.Of(w.manager))) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if watch, ok := w.open[r.GetWatchId()]; ok {
		watch.Sent()
	} else if r.GetWatchId() == allWatches {
		for _, watch := range w.open {
			watch.Sent()
		}
	}
}

// close stops the goroutines that send queued responses, and then records that the stream's watches are closed.
func (w *watchStream) close() {
	close(w.done)
	w.progress.Wait()
	w.mu.Lock()
	ids := slices.Collect(maps.Keys(w.events))
	w.mu.Unlock()
	for _, id := range ids {
		w.discardEvents(id)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	for _, watch := range w.open {
		watch.Close()
	}
}
