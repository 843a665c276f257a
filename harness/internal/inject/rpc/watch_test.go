package rpc

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// clientEnd is the client's end of a watch stream.
type clientEnd struct {
	grpc.ServerStream
	ctx       context.Context
	requests  chan *pb.WatchRequest
	responses chan *pb.WatchResponse
}

func (c *clientEnd) Context() context.Context { return c.ctx }

func (c *clientEnd) RecvMsg(m any) error {
	select {
	case request := <-c.requests:
		proto.Merge(m.(proto.Message), request)
		return nil
	case <-c.ctx.Done():
		return io.EOF
	}
}

func (c *clientEnd) SendMsg(m any) error {
	c.responses <- m.(*pb.WatchResponse)
	return nil
}

// watchFixture is a watch stream that passes through a member's failpoints. The test plays both the client and etcd.
type watchFixture struct {
	t      *testing.T
	member Member
	client *clientEnd
	etcd   grpc.ServerStream
}

func runWatchStream(t *testing.T, body func(t *testing.T, f *watchFixture)) {
	synctest.Test(t, func(t *testing.T) {
		board := point.NewBoard(time.Second, nil)
		defer board.Close()
		m := Member{Board: board, Recorder: recorder.New(bound.Production()), Cluster: "alpha", Name: "m1"}
		client := &clientEnd{ctx: t.Context(), requests: make(chan *pb.WatchRequest, 10), responses: make(chan *pb.WatchResponse, 10)}
		info := &grpc.StreamServerInfo{FullMethod: pb.Watch_Watch_FullMethodName}
		require.NoError(t, m.interceptStream(nil, client, info, func(_ any, etcd grpc.ServerStream) error {
			body(t, &watchFixture{t: t, member: m, client: client, etcd: etcd})
			return nil
		}))
	})
}

func (f *watchFixture) enable(at point.Name, terms string) (heal func()) {
	enabled, err := f.member.Board.Throw(f.member.path(at), terms)
	require.NoError(f.t, err)
	return enabled.Heal
}

// nextRequest blocks until a request reaches etcd.
func (f *watchFixture) nextRequest() *pb.WatchRequest {
	request := new(pb.WatchRequest)
	require.NoError(f.t, f.etcd.RecvMsg(request))
	return request
}

func (f *watchFixture) respond(r *pb.WatchResponse) { require.NoError(f.t, f.etcd.SendMsg(r)) }

// open creates a watch of key, and removes the confirmation from the client's responses.
func (f *watchFixture) open(id int64, key string) {
	f.client.requests <- createRequest(key)
	f.nextRequest()
	f.respond(&pb.WatchResponse{WatchId: id, Created: true})
	require.True(f.t, (<-f.client.responses).Created)
}

// receivedKeys returns the keys of the events that reach the client within a minute.
func (f *watchFixture) receivedKeys() (keys []string) {
	time.Sleep(time.Minute)
	for len(f.client.responses) > 0 {
		for _, event := range (<-f.client.responses).Events {
			keys = append(keys, string(event.Kv.Key))
		}
	}
	return keys
}

func createRequest(key string) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}}
}

func eventResponse(id int64, key string) *pb.WatchResponse {
	return &pb.WatchResponse{WatchId: id, Events: []*mvccpb.Event{{Kv: &mvccpb.KeyValue{Key: []byte(key)}}}}
}

func TestCancellationDiscardsOnlyItsHeldEvents(t *testing.T) {
	for name, test := range map[string]struct {
		cancellation *pb.WatchResponse
		want         []string
	}{
		"the client cancels the watch":   {&pb.WatchResponse{WatchId: 1, Canceled: true}, []string{"/second"}},
		"a compaction cancels the watch": {&pb.WatchResponse{WatchId: 1, Canceled: true, CompactRevision: 9}, []string{"/second"}},
		"etcd rejects a new watch that has the same ID": {
			&pb.WatchResponse{WatchId: 1, Created: true, Canceled: true}, []string{"/first", "/second"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWatchStream(t, func(t *testing.T, f *watchFixture) {
				f.open(1, "/first")
				f.open(2, "/second")
				f.enable(point.WatchEvent, `return("3s")`)
				f.respond(eventResponse(1, "/first"))
				f.respond(eventResponse(2, "/second"))

				f.respond(test.cancellation)
				require.Len(t, f.client.responses, 1, "the cancellation does not wait for the events")
				require.ElementsMatch(t, test.want, f.receivedKeys())
			})
		})
	}
}

// A client that chooses its own watch IDs may use an ID again once the cancellation is confirmed.
func TestReusedWatchIDInheritsNoHeldEvents(t *testing.T) {
	runWatchStream(t, func(t *testing.T, f *watchFixture) {
		f.open(1, "/old")
		heal := f.enable(point.WatchEvent.OfKey("/old"), `return("hang")`)
		f.respond(eventResponse(1, "/old"))
		f.respond(&pb.WatchResponse{WatchId: 1, Canceled: true})
		require.Empty(t, f.receivedKeys())

		f.open(1, "/new")
		f.respond(eventResponse(1, "/new"))
		require.Equal(t, []string{"/new"}, f.receivedKeys())
		heal()
		require.Empty(t, f.receivedKeys())
	})
}

// No fault applies to the progress request when it arrives, but it has to wait behind the creation of a watch.
func TestQueuedProgressRequestMeetsALaterDrop(t *testing.T) {
	runWatchStream(t, func(t *testing.T, f *watchFixture) {
		f.enable(point.WatchCreate, `1*return("3s")`)
		f.client.requests <- createRequest("/first")
		f.client.requests <- &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
		f.client.requests <- createRequest("/second")
		require.Equal(t, "/first", string(f.nextRequest().GetCreateRequest().GetKey()))

		f.enable(point.ProgressRequest, `return("drop")`)
		require.Equal(t, "/second", string(f.nextRequest().GetCreateRequest().GetKey()))
	})
}
