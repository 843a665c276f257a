package chaos

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

func (r *Run) interceptStream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	from, ok := r.locate(cc, method)
	if !ok {
		return open(ctx, desc, cc, method, options...)
	}

	ctx, cancel := context.WithCancel(ctx)
	opened, err := open(ctx, desc, cc, method, options...)
	if err != nil {
		cancel()
		return nil, err
	}
	s := &stream{ClientStream: opened, run: r, from: from, method: method, ctx: ctx, cancel: cancel, sendLock: make(chan struct{}, 1)}
	if method == pb.Watch_Watch_FullMethodName {
		return newWatchStream(s, cc), nil
	}
	return s, nil
}

// stream wraps a gRPC stream, so that faults can hit the requests that are sent on it.
type stream struct {
	grpc.ClientStream
	run      *Run
	from     client
	method   string
	ctx      context.Context
	cancel   context.CancelFunc
	refusal  atomic.Pointer[error] // the error with which a fault has ended the stream, or nil
	sendLock chan struct{}         // serializes sends, because the fault "progress" sends on the stream too
	located  bool                  // receive has set the field member

	// The run's mu guards these.
	pending []*message // the requests without a response, which etcd answers in order
	ended   error      // the error that ended the stream; nil if it is open, or the client ended it
	member  string     // only the receiving goroutine writes this, so it may read it without the lock
}

// SendMsg sends a request. If a fault refuses the request, the stream ends and RecvMsg returns the error, just as when a real server
// refuses it.
func (s *stream) SendMsg(body any) (err error) {
	m := s.messageOf(body)
	if m == nil {
		return s.send(body)
	}
	m.send = func() error {
		s.run.locked(func() {
			s.pending = append(s.pending, m)
			s.run.setMember(m.event, s.member)
		})
		err = s.send(body)
		s.failPending()
		return nil
	}

	s.run.pace(m)
	if refusal := s.run.pass(m); refusal != nil {
		s.refusal.Store(&refusal)
		s.cancel()
	}
	return err
}

func (s *stream) send(body any) error {
	s.sendLock <- struct{}{}
	defer func() { <-s.sendLock }()
	return s.ClientStream.SendMsg(body)
}

// messageOf returns the message for a request on the stream, or nil if no fault can hit that kind of request.
func (s *stream) messageOf(body any) *message {
	switch body := body.(type) {
	case *pb.RangeRequest:
		return newRequest(s.ctx, s.from, isStream, s.method, body)
	case *pb.LeaseKeepAliveRequest:
		return newRequest(s.ctx, s.from, isRenewal, s.method, body)
	case *pb.WatchRequest:
		if create := body.GetCreateRequest(); create != nil {
			m := newRequest(s.ctx, s.from, isWatch, s.method, create)
			if m.event.site == "" {
				m.event.site = s.run.watchSite(m)
			}
			return m
		}
	}
	return nil
}

// takePending returns the request that a response answers, or nil.
func (s *stream) takePending() (m *message) {
	s.run.locked(func() {
		if len(s.pending) > 0 {
			m = s.pending[0]
			s.pending = s.pending[1:]
		}
	})
	return m
}

// RecvMsg receives a response. If a fault delays it, the later responses on the stream are delayed too.
func (s *stream) RecvMsg(response any) error {
	err := s.receive(response)
	if refusal := s.refusal.Load(); refusal != nil {
		return *refusal
	}
	if err != nil {
		s.end(err)
		return err
	}

	m := s.takePending()
	if m == nil {
		return nil
	}
	s.run.noteAnswer(m, response)
	renewal, ok := response.(*pb.LeaseKeepAliveResponse)
	if !ok {
		s.run.noteResult(m.event, "ok")
		return nil
	}

	answered := time.Now()
	ttl := time.Duration(renewal.GetTTL()) * time.Second
	if ttl > 0 {
		s.run.noteResult(m.event, fmt.Sprint("TTL ", ttl))
	} else {
		s.run.noteResult(m.event, "lease not found")
	}
	if m.answeredLate {
		s.run.hold(m, m.withinDeadline(renewalDelay(ttl)))
	}
	s.run.noteLease(s.from, nil, response, answered)
	return nil
}

func (s *stream) end(err error) {
	if s.ctx.Err() == nil {
		s.run.locked(func() { s.ended = err })
		s.failPending()
	}
	s.cancel()
}

// failPending records the stream's error as the result of its unanswered requests, if the stream has ended. SendMsg calls it too, because a
// member without a leader can end a stream before its first request.
func (s *stream) failPending() {
	var err error
	s.run.locked(func() { err = s.ended })
	if err == nil {
		return
	}
	for m := s.takePending(); m != nil; m = s.takePending() {
		s.run.noteResult(m.event, reason(err))
		s.run.noteAnswer(m, nil)
	}
}
