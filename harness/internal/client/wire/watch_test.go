package wire

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// confirmingStream is a fake watch stream whose responses report that a watch was created.
type confirmingStream struct{ grpc.ClientStream }

func (confirmingStream) SendMsg(any) error        { return nil }
func (confirmingStream) Context() context.Context { return context.Background() }

func (confirmingStream) RecvMsg(m any) error {
	m.(*pb.WatchResponse).Created = true
	return nil
}

func TestWatchEndsWithoutAnotherReceive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Wire{Manager: 1, Cluster: "alpha", Recorder: recorder.New(bound.Production())}
		open := func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, ...grpc.CallOption) (grpc.ClientStream, error) {
			return confirmingStream{}, nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		stream, err := w.InterceptStream(ctx, nil, nil, pb.Watch_Watch_FullMethodName, open)
		require.NoError(t, err)

		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("/k")}}
		require.NoError(t, stream.SendMsg(&pb.WatchRequest{RequestUnion: create}))
		require.NoError(t, stream.RecvMsg(&pb.WatchResponse{}))
		time.Sleep(time.Second)
		cancel()
		synctest.Wait()

		log := w.Recorder.Copy().DeliveryLog("alpha")
		require.Equal(t, time.Second, log.Follows[0].To)
		require.True(t, log.Watches[0].Cancelled)
	})
}
