package scenarios_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

// BenchmarkCalm measures what a manager costs while nothing happens, per virtual second: requests, stream messages, and CPU time (the
// total, minus what the clusters use alone). Clusters have three members, or one if there are a hundred clusters.
func BenchmarkCalm(b *testing.B) {
	for _, c := range []struct{ clusters, members int }{{1, 3}, {10, 3}, {100, 1}} {
		for name, options := range map[string]manager.WatchOptions{"default": {}, "br": tidb.PresetBR()} {
			b.Run(fmt.Sprintf("clusters=%d/%s", c.clusters, name), func(b *testing.B) {
				registration, err := tidb.ProxyInstance{Address: "10.0.0.8:6000"}.Registration()
				require.NoError(b, err)
				cfg := tidb.Config{Manager: manager.Config{Watch: options, Registration: registration}}
				var spent idleCost
				for b.Loop() {
					bare, with := measureIdle(b, c.clusters, c.members, nil), measureIdle(b, c.clusters, c.members, &cfg)
					spent.requests += with.requests
					spent.messages += with.messages
					spent.cpu += with.cpu - bare.cpu
				}
				virtual := float64(b.N) * idleDuration.Seconds()
				b.ReportMetric(spent.requests/virtual, "requests/s")
				b.ReportMetric(spent.messages/virtual, "stream-messages/s")
				b.ReportMetric(1000*spent.cpu.Seconds()/virtual, "cpu-ms/s")
			})
		}
	}
}

// idleDuration is how long the idle cost is measured for.
const idleDuration = 5 * time.Minute

type idleCost struct {
	requests, messages float64
	cpu                time.Duration
}

// measureIdle runs idle clusters with a manager, or without one if cfg is nil. It returns the requests, stream messages and CPU time that
// are spent during idleDuration, after a warm-up of one minute.
func measureIdle(b *testing.B, clusters, members int, cfg *tidb.Config) (spent idleCost) {
	b.Helper()
	passed := bench.InTest(b.Name(), func(t *testing.T) {
		e := virtual.New(t, 1)
		require.NoError(t, e.Run(func() { spent = measureIdleIn(t, e, clusters, members, cfg) }))
	})
	if !passed {
		b.Fatal("the test in the benchmark failed")
	}
	return spent
}

func measureIdleIn(t *testing.T, e *virtual.Engine, clusters, members int, cfg *tidb.Config) (spent idleCost) {
	dir, err := os.MkdirTemp(e.Dir(), "stormwatch-calm-")
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var requests, messages atomic.Int64
	var targets []manager.Target
	for i := range clusters {
		name := fmt.Sprintf("c%d", i)
		env := harness.NewEnv(e.Timing(), filepath.Join(dir, name))
		defer env.Board.Close()
		require.NoError(t, os.Mkdir(env.Dir, 0o700))
		running, err := e.Start(ctx, harness.Spec{Name: name, Members: members}, env)
		require.NoError(t, err)
		defer running.Close()
		target := manager.Target{Cluster: name, DialOptions: append(running.DialOptions(1), countingOptions(&requests, &messages)...)}
		for m := range members {
			target.Endpoints = append(target.Endpoints, running.Endpoint(fmt.Sprintf("m%d", m+1)))
		}
		targets = append(targets, target)
	}
	if cfg != nil {
		m, err := tidb.New(*cfg)
		require.NoError(t, err)
		defer m.Close()
		require.NoError(t, m.Apply(ctx, targets))
	}
	<-time.After(time.Minute)
	requests.Store(0)
	messages.Store(0)
	before := cpuTime(t)
	<-time.After(idleDuration)
	return idleCost{
		requests: float64(requests.Load()), messages: float64(messages.Load()), cpu: cpuTime(t) - before,
	}
}

// countingOptions returns dial options that count the unary requests of a client and the messages that it sends on streams.
func countingOptions(requests, messages *atomic.Int64) []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(
			ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			requests.Add(1)
			return invoke(ctx, method, req, reply, cc, opts...)
		}),
		grpc.WithChainStreamInterceptor(func(
			ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			stream, err := open(ctx, desc, cc, method, opts...)
			return countedStream{stream, messages}, err
		}),
	}
}

type countedStream struct {
	grpc.ClientStream
	messages *atomic.Int64
}

func (s countedStream) SendMsg(m any) error {
	s.messages.Add(1)
	return s.ClientStream.SendMsg(m)
}

func cpuTime(t *testing.T) time.Duration {
	var used syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
