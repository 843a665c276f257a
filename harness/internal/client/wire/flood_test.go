package wire

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

func TestOnlyAnEstablishedFloodIsSlowedDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timing := bound.Production()
		w := &Wire{Manager: 1, Cluster: "alpha", Recorder: recorder.New(timing)}
		w.Recorder.ManagerStarted()
		window := bound.Bounds{Timing: timing}.Window()
		// readFor sends a failing read every millisecond, and returns how many it has sent.
		readFor := func(length time.Duration, key func(i int) string) (n int) {
			for end := time.Now().Add(length); time.Now().Before(end); n++ {
				send(w, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte(key(n))}, context.Canceled)
				time.Sleep(time.Millisecond)
			}
			return n
		}
		sameKey := func(int) string { return "/a" }

		require.Equal(t, 20_000, readFor(20*time.Second, strconv.Itoa), "reads of different keys are no flood")
		require.EqualValues(t, window.Milliseconds(), readFor(window, sameKey), "the check must see a whole window")
		readFor(2*time.Second, sameKey)
		require.InDelta(t, 40, readFor(time.Second, sameKey), 2)

		began := time.Now()
		invoke := func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
			require.Zero(t, time.Since(began), "a pause before the call would use up its deadline")
			return context.Canceled
		}
		require.Error(t, w.InterceptUnary(t.Context(), pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte("/a")}, nil, nil, invoke))

		time.Sleep(time.Second)
		require.Equal(t, 1000, readFor(time.Second, sameKey), "a pause ends the flood")
	})
}
