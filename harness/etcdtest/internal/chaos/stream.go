package chaos

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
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
	return &stream{ClientStream: opened, run: r, from: from, method: method, ctx: ctx, cancel: cancel}, nil
}

// stream makes points of the messages of a gRPC stream.
type stream struct {
	grpc.ClientStream
	run     *Run
	from    client
	method  string
	ctx     context.Context
	cancel  context.CancelFunc
	refusal atomic.Pointer[error] // with which a fault has ended the stream
}

// SendMsg sends a request. As in gRPC, the error of a server that refuses it ends the stream, and comes from RecvMsg.
func (s *stream) SendMsg(body any) (err error) {
	m := s.messageOf(body)
	if m == nil {
		return s.ClientStream.SendMsg(body)
	}
	m.send = func() error {
		err = s.ClientStream.SendMsg(body)
		return nil
	}

	s.run.pace(m)
	if refusal := s.run.pass(m); refusal != nil {
		s.refusal.Store(&refusal)
		s.cancel()
	}
	return err
}

// messageOf returns nil for a request that is no point.
func (s *stream) messageOf(body any) *message {
	switch body := body.(type) {
	case *pb.RangeRequest:
		return newRequest(s.ctx, s.from, isStream, s.method, body)
	case *pb.LeaseKeepAliveRequest:
		return newRequest(s.ctx, s.from, isRenewal, s.method, body)
	case *pb.WatchRequest:
		if create := body.GetCreateRequest(); create != nil {
			return newRequest(s.ctx, s.from, isWatch, s.method, create)
		}
	}
	return nil
}

// RecvMsg receives a response. A late event holds up those behind it.
func (s *stream) RecvMsg(response any) error {
	err := s.ClientStream.RecvMsg(response)
	if refusal := s.refusal.Load(); refusal != nil {
		return *refusal
	}

	watch, isWatch := response.(*pb.WatchResponse)
	switch {
	case err != nil:
		if isWatch && s.ctx.Err() == nil {
			s.run.note(&event{who: s.from.String(), what: "watch stream ends", result: status.Code(err).String()})
		}
		s.cancel()
	case !isWatch:
		s.run.noteLease(s.from, nil, response, time.Now())
	case watch.GetCompactRevision() > 0:
		reason := fmt.Sprint("compacted at revision ", watch.GetCompactRevision())
		s.run.note(&event{who: s.from.String(), what: "watch ends", result: reason})
	case len(watch.GetEvents()) > 0:
		return s.run.pass(s.eventOf(watch))
	}
	return err
}

func (s *stream) eventOf(response *pb.WatchResponse) *message {
	first := response.GetEvents()[0]
	m := newMessage(s.ctx, s.from, isEvent, "event", delivery.Range{Key: string(first.GetKv().GetKey())})
	m.event.result = fmt.Sprintf("%s, revision %d", first.GetType(), first.GetKv().GetModRevision())
	if more := len(response.GetEvents()) - 1; more > 0 {
		m.event.result += fmt.Sprintf(", and %d more", more)
	}
	return m
}
