package watchdog

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/stats"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestCostOnHealthyCluster(t *testing.T) {
	plain := measureMinute(t, "plain", runPlain, conditions{hasLogin: true})
	watchdog := measureMinute(t, "watchdog", runWatchdog, conditions{hasLogin: true})
	require.InDelta(t, 60, watchdog.probes.Load(), 1)
	require.Equal(t, plain.reads.Load(), watchdog.reads.Load())
	require.Equal(t, plain.watches.Load(), watchdog.watches.Load())
	require.LessOrEqual(t, watchdog.connections.Load(), plain.connections.Load()+1)
	require.LessOrEqual(t, watchdog.logins.Load(), plain.logins.Load())
}

func TestMoveCostsOneWatchAndNoRead(t *testing.T) {
	watchdog := measureMinute(t, "watchdog", runWatchdog, conditions{hasHang: true})
	require.EqualValues(t, 2, watchdog.watches.Load())
	require.EqualValues(t, 1, watchdog.reads.Load())
}

// The counts vary, because clientv3 may send the login of the new watch to the hung member. The idle timeout then causes another read.
func TestMoveCostsOneLogin(t *testing.T) {
	watchdog := measureMinute(t, "watchdog", runWatchdog, conditions{hasLogin: true, hasHang: true})
	moves := watchdog.pings.Load()
	require.Positive(t, moves)
	require.LessOrEqual(t, watchdog.logins.Load(), 1+watchdog.reads.Load()+moves, "the client logs in, and so does each new watch")
}

func TestLostQuorumCostsFewLogins(t *testing.T) {
	outage, err := schedule.Parse("cluster alpha 3 auth; 5s for 60s LoseQuorum(alpha)")
	require.NoError(t, err)
	var m meter
	c := candidate("watchdog", runWatchdog)
	c.Client = m.configure
	result := execute(t, outage.Scenario("no-quorum"), c)
	require.Equal(t, record.Passed, result.Outcome, result)
	require.Less(t, m.logins.Load(), int64(20), "at most one for each idle timeout, and a few for the start and the end")
}

func TestChangedPasswordCostsFewLogins(t *testing.T) {
	logins := func(name string, run loop) int64 {
		var m meter
		c := candidate(name, run)
		c.Client = m.configure
		result := execute(t, find(t, "password-changed"), c)
		require.Equal(t, record.Passed, result.Outcome, result)
		t.Logf("%s: %d logins", name, m.logins.Load())
		return m.logins.Load()
	}
	plain := logins("plain", runPlain)
	watchdog := logins("watchdog", runWatchdog)
	require.Positive(t, plain)
	require.LessOrEqual(t, watchdog, 2*plain)
}

type conditions struct {
	hasLogin bool // the cluster requires a password
	hasHang  bool // the watched member hangs after 5 s
}

// measureMinute counts a loop's traffic in its first minute on three members. A key is written once a second.
func measureMinute(t *testing.T, name string, run loop, c conditions) *meter {
	var m meter
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		config := etcd.Config()
		m.configure(&config)
		_, stop := start(t, config, run)
		defer stop()
		for second := range 60 {
			if c.hasHang && second == 5 {
				etcd.Inject(fault.HangApply(etcd.Watched()))
			}
			etcd.Put(prefix+"key", strconv.Itoa(second))
			time.Sleep(time.Second)
		}
	}, etcdtest.Options{Auth: c.hasLogin})
	t.Logf("%s: %v", name, &m)
	return &m
}

// start runs a loop with a new client, until stop is called. hasKey becomes true when the loop has received a key.
func start(t *testing.T, config clientv3.Config, run loop) (hasKey *atomic.Bool, stop func()) {
	client, err := clientv3.New(config)
	require.NoError(t, err)
	hasKey = new(atomic.Bool)
	follower := &Follower{
		Client:  client,
		Prefix:  prefix,
		Replace: func(list *clientv3.GetResponse) { hasKey.Store(len(list.Kvs) > 0) },
		Apply:   func([]*clientv3.Event) { hasKey.Store(true) },
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = run(follower, ctx) }) // it returns the context's error
	return hasKey, func() {
		cancel()
		running.Wait()
		client.Close()
	}
}

// meter is a gRPC stats handler that counts the connections and requests of a client.
type meter struct {
	connections, logins, reads, watches, progressRequests, probes, pings atomic.Int64
}

// configure adds the meter and a keepalive to a client's settings.
func (m *meter) configure(config *clientv3.Config) {
	config.DialKeepAliveTime, config.DialKeepAliveTimeout = 10*time.Second, 3*time.Second
	config.DialOptions = append(config.DialOptions, grpc.WithStatsHandler(m))
}

func (m *meter) String() string {
	return fmt.Sprintf("%d connections, %d logins, %d reads, %d watches, %d progress requests, %d probes, %d pings",
		m.connections.Load(), m.logins.Load(), m.reads.Load(), m.watches.Load(), m.progressRequests.Load(), m.probes.Load(), m.pings.Load())
}

func (*meter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*meter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

func (m *meter) HandleConn(_ context.Context, event stats.ConnStats) {
	if _, ok := event.(*stats.ConnBegin); ok {
		m.connections.Add(1)
	}
}

func (m *meter) HandleRPC(_ context.Context, event stats.RPCStats) {
	sent, ok := event.(*stats.OutPayload)
	if !ok {
		return
	}
	switch request := sent.Payload.(type) {
	case *pb.AuthenticateRequest:
		m.logins.Add(1)
	case *health.HealthCheckRequest:
		m.pings.Add(1)
	case *pb.RangeRequest:
		if request.CountOnly {
			m.probes.Add(1)
		} else {
			m.reads.Add(1)
		}
	case *pb.WatchRequest:
		if request.GetCreateRequest() != nil {
			m.watches.Add(1)
		} else if request.GetProgressRequest() != nil {
			m.progressRequests.Add(1)
		}
	}
}

func TestQuietClusterAndSlowCallbackCostNoRead(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var reads, changes atomic.Int64
		follower := &Follower{Client: etcd.Client(), Prefix: prefix}
		follower.Replace = func(*clientv3.GetResponse) {
			reads.Add(1)
			time.Sleep(2 * idleTimeout)
		}
		follower.Apply = func(events []*clientv3.Event) { changes.Add(int64(len(events))) }
		etcd.Put(prefix+"key", "read")
		go func() { _ = follower.Run(t.Context()) }() // it returns the context's error

		time.Sleep(2 * time.Minute)
		etcd.Put(prefix+"key", "watched")
		time.Sleep(time.Second)
		require.EqualValues(t, 1, reads.Load())
		require.EqualValues(t, 1, changes.Load())
	})
}
