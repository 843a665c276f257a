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
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// sendMany makes n calls that return err at once. The calls are reads of different keys if isRead is set, and lease grants
// otherwise.
func sendMany(w *Wire, n int, isRead bool, err error) {
	for i := range n {
		if isRead {
			send(w, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte(strconv.Itoa(i))}, err)
		} else {
			send(w, pb.Lease_LeaseGrant_FullMethodName, &pb.LeaseGrantRequest{}, err)
		}
	}
}

func send(w *Wire, method string, request any, err error) {
	invoke := func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error { return err }
	_ = w.InterceptUnary(context.Background(), method, request, nil, nil, invoke)
}

func TestOnlyAnUnbrokenStormOfSuccessesIsABusyLoop(t *testing.T) {
	const most = maxWritesInRow * 3 / 4
	twice := func(between func(*Wire)) func(*Wire) {
		return func(w *Wire) {
			sendMany(w, most, false, nil)
			between(w)
			sendMany(w, most, false, nil)
		}
	}
	connect := func(w *Wire) {
		w.Recorder.Look(func(r *record.Record) { r.Connections = append(r.Connections, delivery.Connection{}) })
	}

	read := func(w *Wire) { send(w, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: []byte("/a")}, nil) }
	put := func(w *Wire) { send(w, pb.KV_Put_FullMethodName, &pb.PutRequest{Key: []byte("/a")}, nil) }
	readOther := func(w *Wire) { sendMany(w, 1, true, nil) }
	putWithOther := func(w *Wire) {
		marker := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("/a")}}}
		send(w, pb.KV_Txn_FullMethodName, &pb.TxnRequest{Success: []*pb.RequestOp{marker, {}}}, nil)
	}
	repeat := func(steps ...func(*Wire)) func(*Wire) {
		return func(w *Wire) {
			for range 2 * maxRepeats {
				for _, step := range steps {
					step(w)
				}
			}
		}
	}

	for name, c := range map[string]struct {
		send      func(*Wire)
		noManager bool
		isLoop    bool
	}{
		"reports more successful writes in a row than the limit": {
			send: twice(func(*Wire) {}), isLoop: true,
		},
		"reports more successful reads in a row than the limit for reads": {
			send: func(w *Wire) { sendMany(w, maxReadsInRow+2*burst, true, nil) }, isLoop: true,
		},
		"reports a repeated read of one key": {send: repeat(read), isLoop: true},
		"accepts a batch of 5,000 reads of one key": {send: func(w *Wire) {
			for range 5000 {
				read(w)
			}
		}},
		"accepts a lookup between other reads":      {send: repeat(read, readOther)},
		"accepts a marker in each transaction":      {send: repeat(putWithOther)},
		"reports a repeated put of one key":         {send: repeat(put), isLoop: true},
		"accepts reads and puts of one key in turn": {send: repeat(read, put)},
		"accepts a number of reads that exceeds only the limit for writes": {
			send: func(w *Wire) { sendMany(w, 2*most, true, nil) },
		},
		"accepts too many writes if a pause of 1 ms splits them in half": {
			send: twice(func(*Wire) { time.Sleep(time.Millisecond) }),
		},
		"accepts too many writes if a new connection splits them in half": {
			send: twice(connect),
		},
		"accepts too many writes if they all fail": {
			send: func(w *Wire) { sendMany(w, 2*most, false, context.Canceled) },
		},
		"accepts too many writes in a test that has no manager": {
			send: twice(func(*Wire) {}), noManager: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &Wire{Manager: 1, Cluster: "alpha", Recorder: recorder.New(bound.Timing{})}
				if !c.noManager {
					w.Recorder.ManagerStarted()
				}
				c.send(w)

				checks := w.Recorder.Finish().Requirements
				if !c.isLoop {
					require.Empty(t, checks)
					return
				}
				require.Len(t, checks, 1)
				require.Equal(t, rule.BusyLoop, checks[0].Rule)
				require.Regexp(t, `requests without a pause, the last at .*storm_test.go:\d+`, checks[0].Evidence)
			})
		})
	}
}

func TestOneKeyUnderEverNewLeasesIsSlowedDownUntilItPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Wire{Manager: 1, Cluster: "alpha", Recorder: recorder.New(bound.Timing{})}
		w.Recorder.ManagerStarted()
		put := func(key string, lease int) time.Duration {
			began := time.Now()
			w.recordSend(delivery.Requests, pb.KV_Put_FullMethodName)
			w.paceStorm(&pb.PutRequest{Key: []byte(key), Lease: int64(lease)})
			return time.Since(began)
		}

		for i := range 4 * maxLeasesOfKey {
			put(strconv.Itoa(i), i)
			put("progress", 1)
		}
		require.Empty(t, w.Recorder.Copy().Requirements)

		for i := range maxLeasesOfKey {
			put("own", i+1)
		}
		require.Len(t, w.Recorder.Copy().Requirements, 1)
		require.GreaterOrEqual(t, put("own", 1), burstPause)
		require.Equal(t, burstPause, put("own", 2))

		time.Sleep(time.Second) // a pause ends the busy loop, so the next put is no longer slowed down
		require.Zero(t, put("own", 3))
	})
}
