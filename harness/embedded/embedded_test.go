package embedded_test

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const cluster = "alpha"

// testCluster is a running etcd cluster together with the board that controls its failpoints.
type testCluster struct {
	harness.Members
	t      testing.TB
	names  []string
	board  *point.Board
	timing bound.Timing
}

func start(t testing.TB, members int) *testCluster {
	t.Helper()
	return startIntercepted(t, members, nil)
}

func startIntercepted(t testing.TB, members int, interceptor grpc.UnaryServerInterceptor) *testCluster {
	t.Helper()
	timing := bound.Compressed()
	s := &testCluster{t: t, board: point.NewBoard(timing.Heartbeat, nil), timing: timing}
	var err error
	s.Members, err = embedded.Engine{}.Start(t.Context(), harness.Spec{Name: cluster, Members: members}, harness.Env{
		Timing: timing, Board: s.board, Recorder: recorder.New(timing), Dir: t.TempDir(), Log: zap.NewNop(), Interceptor: interceptor,
	})
	require.NoError(t, err)
	for i := range members {
		s.names = append(s.names, "m"+string(rune('1'+i)))
	}
	return s
}

// close disables all failpoints and then stops the cluster, in the same order as at the end of a run.
func (tc *testCluster) close() {
	tc.board.Close()
	require.NoError(tc.t, tc.Close())
}

// leader returns the member that all members, except the given ones, follow. It blocks until there is one.
func (tc *testCluster) leader(except ...string) string {
	tc.t.Helper()
	var name string
	tc.await(func() bool {
		name = ""
		var leads uint64
		for _, m := range tc.names {
			status := tc.Status(m)
			if !status.Up || strings.Contains(strings.Join(except, " "), m) {
				continue
			}
			if leads == 0 {
				leads = status.Leader
			}
			if status.Leader != leads {
				return false
			}
			if status.ID == leads {
				name = m
			}
		}
		return name != ""
	}, "no leader")
	return name
}

func (tc *testCluster) await(cond func() bool, msg string) {
	tc.t.Helper()
	require.Eventually(tc.t, cond, bound.Bounds{Timing: tc.timing}.FaultEstimate(), tc.timing.Observe, msg)
}

func (tc *testCluster) inject(member string, n point.Name, d point.Decision) *point.Thrown {
	tc.t.Helper()
	enabled, err := tc.board.Throw(tc.board.Path(cluster, member, n), d.Terms())
	require.NoError(tc.t, err)
	return enabled
}

func (tc *testCluster) client(members ...string) *clientv3.Client {
	tc.t.Helper()
	var endpoints []string
	for _, m := range members {
		endpoints = append(endpoints, tc.Endpoint(m))
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	require.NoError(tc.t, err)
	tc.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (tc *testCluster) ctx(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(tc.t.Context(), d)
	tc.t.Cleanup(cancel)
	return ctx
}

// direct returns a client that calls the member in this process, without a network connection.
func (tc *testCluster) direct(member string) harness.Direct {
	tc.t.Helper()
	d, err := tc.Direct(member)
	require.NoError(tc.t, err)
	return d
}

// others returns the names of all members except the given one.
func (tc *testCluster) others(except string) []string {
	var names []string
	for _, m := range tc.names {
		if m != except {
			names = append(names, m)
		}
	}
	return names
}

func TestCloseLeaksNothing(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	s := start(t, 3)
	c := s.client(s.names...)
	_, err := c.Put(t.Context(), "k", "v")
	require.NoError(t, err)
	endpoint := strings.TrimPrefix(s.Endpoint("m1"), "http://")
	require.NoError(t, c.Close())
	s.close()
	_, err = http.Get("http://" + endpoint)
	require.Error(t, err, "the proxy still listens")
}

func TestCloseWithHungDisksLeaksNothing(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	s := start(t, 3)
	for _, m := range s.names {
		s.inject(m, point.WALSave, point.Decision{Kind: point.Hang})
		s.inject(m, point.ClientWrite, point.Decision{Kind: point.Hang})
	}
	s.close()
}

func TestAdvertisedAddressesAreLinks(t *testing.T) {
	s := start(t, 3)
	defer s.close()
	c := s.client("m1")
	list, err := c.MemberList(t.Context())
	require.NoError(t, err)
	require.Len(t, list.Members, 3)
	for _, m := range list.Members {
		require.Equal(t, []string{s.Endpoint(m.Name)}, m.ClientURLs)
	}
	// A client that takes its endpoints from etcd's member list must also connect through the harness's links, where faults are injected.
	require.NoError(t, c.Sync(t.Context()))
	s.await(func() bool {
		_, err := c.Get(t.Context(), "k")
		require.NoError(t, err)
		return s.Connections("m1") > 0 && s.Connections("m2") > 0 && s.Connections("m3") > 0
	}, "no connections on the links of the other members")
}

func TestHungLeaderDiskElectsAnotherAndHeals(t *testing.T) {
	testutil.SkipIfShort(t)
	s := start(t, 3)
	defer s.close()
	old := s.leader()
	hang := s.inject(old, point.WALSave, point.Decision{Kind: point.Hang})
	now := s.leader(old)
	require.NotEqual(t, old, now)
	require.True(t, s.Status(old).Leads(), "the old leader does not know")
	_, err := s.client(s.others(old)...).Put(s.ctx(s.timing.LeaseTTL), "k", "v")
	require.NoError(t, err)
	hang.Heal()
	s.await(func() bool { return s.Status(old).Leader == s.Status(now).ID }, "the old leader never learns")
}

// The harness's failpoints are ordinary ones of package failpoint, so that package's HTTP handler can enable them too.
func TestExternalFailpointHangsDisk(t *testing.T) {
	testutil.SkipIfShort(t)
	s := start(t, 3)
	defer s.close()
	old := s.leader()
	path := string(s.board.Path(cluster, old, point.WALSave))
	handler := httptest.NewServer(&failpoint.HttpHandler{})
	defer handler.Close()
	put, err := http.NewRequest(http.MethodPut, handler.URL+"/"+path, strings.NewReader(`return("hang")`))
	require.NoError(t, err)
	resp, err := http.DefaultClient.Do(put)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	defer http.DefaultClient.CloseIdleConnections()
	now := s.leader(old)
	require.NotEqual(t, old, now)
	require.NoError(t, failpoint.Disable(path))
	s.await(func() bool { return s.Status(old).Leader == s.Status(now).ID }, "the disk hangs on")
}

func TestSlowDiskDelaysEverySave(t *testing.T) {
	testutil.SkipIfShort(t)
	s := start(t, 1)
	defer s.close()
	c := s.client("m1")
	_, err := c.Put(t.Context(), "k", "0")
	require.NoError(t, err)
	delay := s.timing.Heartbeat
	slow := s.inject("m1", point.WALSave, point.Decision{Kind: point.Delay, Delay: delay})
	require.NoError(t, s.AwaitActive(t.Context(), "m1", point.WALSave))
	for range 20 {
		began := time.Now()
		_, err := c.Put(t.Context(), "k", "1")
		require.NoError(t, err)
		require.GreaterOrEqual(t, time.Since(began), delay)
	}
	slow.Heal()
	began := time.Now()
	_, err = c.Put(t.Context(), "k", "2")
	require.NoError(t, err)
	// A save that began before the fault was healed may still be delayed, so this write may take longer than usual.
	require.Less(t, time.Since(began), 2*delay+s.timing.Slack)
}

func TestIsolatedLeaderStepsDown(t *testing.T) {
	testutil.SkipIfShort(t)
	s := start(t, 3)
	defer s.close()
	old := s.leader()
	var cuts []*point.Thrown
	for _, m := range s.others(old) {
		cuts = append(cuts,
			s.inject(old, point.PeerSend(m), point.Decision{Kind: point.Drop}),
			s.inject(m, point.PeerSend(old), point.Decision{Kind: point.Drop}))
	}
	now := s.leader(old)
	require.NotEqual(t, old, now)
	s.await(func() bool { return s.Status(old).Leader == 0 }, "the isolated leader still leads")
	// A lease cannot be renewed through an isolated member, because the renewal has to reach the new leader.
	lease, err := s.client(now).Grant(t.Context(), 60)
	require.NoError(t, err)
	_, err = s.client(old).KeepAliveOnce(s.ctx(2*s.timing.Election), lease.ID)
	require.Error(t, err)
	for _, cut := range cuts {
		cut.Heal()
	}
	s.await(func() bool { return s.Status(old).Leader == s.Status(now).ID }, "the healed member does not follow")
	_, err = s.client(old).KeepAliveOnce(s.ctx(s.timing.LeaseTTL), lease.ID)
	require.NoError(t, err)
}

// A leader that can send but not receive steps down. A leader that can receive but not send is replaced.
func TestOneWayCutsReplaceTheLeader(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, cut := range map[string]func(s *testCluster, leader, peer string){
		"replaces a leader that can send but not receive": func(s *testCluster, leader, peer string) {
			s.inject(peer, point.PeerSend(leader), point.Decision{Kind: point.Drop})
		},
		"replaces a leader that can receive but not send": func(s *testCluster, leader, peer string) {
			s.inject(leader, point.PeerSend(peer), point.Decision{Kind: point.Drop})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, 3)
			defer s.close()
			old := s.leader()
			for _, m := range s.others(old) {
				cut(s, old, m)
			}
			s.await(func() bool {
				for _, m := range s.others(old) {
					if l := s.Status(m).Leader; l == 0 || l == s.Status(old).ID {
						return false
					}
				}
				return true
			}, "the others keep their leader")
		})
	}
}

func TestKilledMemberComesBackWithItsData(t *testing.T) {
	testutil.SkipIfShort(t)
	s := start(t, 3)
	defer s.close()
	c := s.client(s.names...)
	_, err := c.Put(t.Context(), "k", "before")
	require.NoError(t, err)
	victim := s.leader()
	require.NoError(t, s.Kill(t.Context(), victim))
	require.Equal(t, harness.Status{}, s.Status(victim))
	s.leader(victim)
	_, err = s.client(s.others(victim)...).Put(s.ctx(s.timing.LeaseTTL), "k", "meanwhile")
	require.NoError(t, err)
	require.NoError(t, s.Restart(t.Context(), victim))
	resp, err := s.client(victim).Get(s.ctx(s.timing.LeaseTTL), "k")
	require.NoError(t, err)
	require.Equal(t, "meanwhile", string(resp.Kvs[0].Value))
}

func TestMembersJoinAndLeave(t *testing.T) {
	testutil.SkipIfShort(t)
	s := start(t, 3)
	defer s.close()
	require.NoError(t, s.Add(s.ctx(time.Minute), "m4"))
	s.names = append(s.names, "m4")
	resp, err := s.client("m4").MemberList(t.Context())
	require.NoError(t, err)
	require.Len(t, resp.Members, 4)
	leader := s.leader()
	require.NoError(t, s.Remove(s.ctx(time.Minute), leader))
	s.names = s.others(leader)
	resp, err = s.client(s.leader()).MemberList(t.Context())
	require.NoError(t, err)
	require.Len(t, resp.Members, 3)
	require.Error(t, s.Remove(t.Context(), leader), "removed twice")
}

// A new etcd member fetches the member list from the peer with the lowest address, and refuses to start if it is not in that list. Adding a
// member must succeed even if that peer lags behind the leader.
func TestNewMemberStartsDespiteLaggingPeer(t *testing.T) {
	testutil.SkipIfShort(t)
	s := start(t, 3)
	defer s.close()
	leader := s.direct(s.leader())
	list, err := leader.MemberList(t.Context())
	require.NoError(t, err)
	addresses := map[string]string{}
	for _, m := range list.Members {
		addresses[m.PeerURLs[0]] = m.Name
	}
	first := addresses[slices.Min(slices.Collect(maps.Keys(addresses)))]
	if s.leader() == first {
		_, err := leader.MoveLeader(s.ctx(s.timing.Election), s.Status(s.others(first)[0]).ID)
		require.NoError(t, err)
		s.await(func() bool { return s.leader() != first }, "the leader stays")
	}
	// Delay the messages from the leader to the first peer, so that this peer learns of the new member late.
	s.inject(s.leader(), point.PeerSend(first), point.Decision{Kind: point.Delay, Delay: 3 * s.timing.Heartbeat})
	require.NoError(t, s.Add(s.ctx(time.Minute), "m4"))
}

func TestDroppedBytesStayLostAfterHeal(t *testing.T) {
	testutil.SkipIfShort(t)
	s := start(t, 1)
	defer s.close()
	c := s.client("m1")
	_, err := c.Put(t.Context(), "k", "0")
	require.NoError(t, err)
	drop := s.inject("m1", point.ClientRead, point.Decision{Kind: point.Drop})
	_, err = c.Put(s.ctx(s.timing.Election), "k", "lost")
	require.Error(t, err)
	drop.Heal()
	resp, err := c.Get(s.ctx(s.timing.LeaseTTL), "k")
	require.NoError(t, err)
	require.Equal(t, "0", string(resp.Kvs[0].Value))
}

func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		s := start(b, 3)
		b.StopTimer()
		s.close()
		b.StartTimer()
	}
}

// A read that reached etcd after its member was killed would make etcd panic, because the database is already closed.
func TestKilledMemberRefusesALateRead(t *testing.T) {
	testutil.SkipIfShort(t)
	arrived := make(chan struct{})
	result := make(chan error, 1)
	tc := startIntercepted(t, 1, func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		close(arrived)
		<-ctx.Done()
		// Simulate a request handler that gets no processor time until the member has stopped.
		time.Sleep(300 * time.Millisecond)
		response, err := handle(context.WithoutCancel(ctx), request)
		result <- err
		return response, err
	})
	defer tc.close()
	_, err := tc.direct("m1").Put(t.Context(), "/key", "1")
	require.NoError(t, err)

	client := tc.client("m1")
	go func() { _, _ = client.Get(t.Context(), "/key", clientv3.WithSerializable()) }()
	<-arrived
	require.NoError(t, tc.Kill(t.Context(), "m1"))

	// On a busy machine, the read may still run before the member stops, and then it succeeds.
	if err := <-result; err != nil {
		require.ErrorContains(t, err, "the member is down")
	}
}
