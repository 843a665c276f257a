package rpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// inbox receives the requests of a stream, and evaluates the failpoints for each request when it arrives.
//
// Once a failpoint has held a request, the inbox receives the later ones in the background, so that the delay of each counts from its
// arrival. For example, clientv3 repeats an unanswered renewal twice a second. If each delay began only when the previous one had ended,
// the delays would add up without limit.
type inbox struct {
	stream grpc.ServerStream
	// arrive evaluates the failpoints for a request.
	arrive func(request any) *point.Operation
	// ahead carries the requests that were received in the background. It is nil until a failpoint holds a request.
	ahead chan received
}

// received is the result of receiving one request.
type received struct {
	request proto.Message
	held    *point.Operation
	err     error
}

// maxHeldRequests is how many requests of one stream can wait at the failpoints at once.
const maxHeldRequests = 1024

// next receives the next request into m. The caller must then wait for the returned operation.
func (in *inbox) next(m any) (*point.Operation, error) {
	request := m.(proto.Message)
	if in.ahead == nil {
		next := in.receive(request)
		if next.held.Waits() {
			in.ahead = make(chan received, maxHeldRequests)
			go in.receiveAhead(request.ProtoReflect().Type())
		}
		return next.held, next.err
	}

	select {
	case next := <-in.ahead:
		proto.Reset(request)
		proto.Merge(request, next.request)
		return next.held, next.err
	case <-in.stream.Context().Done():
		return nil, contextError(in.stream.Context())
	}
}

// receiveAhead receives requests of the given type until the stream ends.
func (in *inbox) receiveAhead(of protoreflect.MessageType) {
	for {
		next := in.receive(of.New().Interface())
		select {
		case in.ahead <- next:
		case <-in.stream.Context().Done():
			return
		}
		if next.err != nil {
			return
		}
	}
}

func (in *inbox) receive(request proto.Message) received {
	if err := in.stream.RecvMsg(request); err != nil {
		return received{request: request, err: err}
	}
	return received{request: request, held: in.arrive(request)}
}

// contextError returns gRPC's error for a call whose context has ended.
func contextError(ctx context.Context) error { return status.FromContextError(ctx.Err()).Err() }
