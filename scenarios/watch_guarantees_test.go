package scenarios_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// A bug in etcd or a link is not the manager's fault: the run is not judged, and the cause says what was wrong and where.
func TestBrokenWatchGuaranteeIsNotJudged(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	for _, test := range []struct {
		name    string
		corrupt func(*corruptStream, *pb.WatchResponse) error
		cause   string
	}{
		{
			"is not judged if a watch response arrives twice", (*corruptStream).repeat,
			`^watch promises: etcd or a link, not the manager, broke a promise of the watch of \S+ on (alpha|beta)/m\d, created at ` +
				`.*: at .* the event of key .* came twice`,
		},
		{"is not judged if a watch response is lost", (*corruptStream).lose, `never came on a watch that should have delivered it`},
	} {
		t.Run(test.name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			c := scenarios.Reference() // The reference manager watches each key twice, so one watch reveals what the other missed.
			good := c.New
			c.New = func(s harness.Setup) (harness.Manager, error) {
				m, err := good(s)
				return corruptingManager{m, test.corrupt, new(atomic.Bool)}, err
			}
			r := harness.Execute(t.Context(), virtual.New(t, 1), scenarios.All()[0], c, harness.Options{Seed: 1})
			require.Equal(t, record.NotJudged, r.Outcome, r.String())
			require.Regexp(t, test.cause, r.Cause)
		})
	}
}

// corruptingManager wraps a manager, and corrupts one watch response before the harness records it. To the harness, that looks like a bug
// in etcd.
type corruptingManager struct {
	harness.Manager
	corrupt func(*corruptStream, *pb.WatchResponse) error
	done    *atomic.Bool
}

// Apply makes the clients of the targets corrupt a watch response.
func (m corruptingManager) Apply(ctx context.Context, targets []harness.Target) error {
	for i := range targets {
		if targets[i].Cluster != "alpha" { // beta has only one member, so no second watch could reveal a lost event there.
			continue
		}
		targets[i].DialOptions = append(targets[i].DialOptions, grpc.WithChainStreamInterceptor(func(
			ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			stream, err := open(ctx, desc, cc, method, options...)
			return &corruptStream{ClientStream: stream, corrupt: m.corrupt, done: m.done}, err
		}))
	}
	return m.Manager.Apply(ctx, targets)
}

// corruptStream corrupts the thirtieth response that has events. By then, both watches of each key are open. Only one stream corrupts a
// response, because an event that both watches miss cannot be detected.
type corruptStream struct {
	grpc.ClientStream
	corrupt   func(*corruptStream, *pb.WatchResponse) error
	done      *atomic.Bool
	events    int
	duplicate proto.Message
}

func (s *corruptStream) RecvMsg(m any) error {
	response, ok := m.(*pb.WatchResponse)
	if ok && s.duplicate != nil {
		proto.Merge(response, s.duplicate)
		s.duplicate = nil
		return nil
	}
	if err := s.ClientStream.RecvMsg(m); err != nil || !ok || len(response.GetEvents()) == 0 {
		return err
	}
	if s.events++; s.events == 30 && !s.done.Swap(true) {
		return s.corrupt(s, response)
	}
	return nil
}

func (s *corruptStream) repeat(r *pb.WatchResponse) error {
	s.duplicate = proto.Clone(r)
	return nil
}

func (s *corruptStream) lose(r *pb.WatchResponse) error {
	proto.Reset(r)
	return s.ClientStream.RecvMsg(r)
}
