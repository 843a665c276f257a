package harness_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	clientv3 "go.etcd.io/etcd/client/v3"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
)

// testCluster is a cluster of three members, and what a test has observed of it.
type testCluster struct {
	t       testing.TB
	ctx     context.Context
	timing  bound.Timing
	board   *point.Board
	members harness.Members
	names   []string
	notes   []string
	// earlierWatch is the watch that watchOn opened before the fault. The function progress sends a progress request for that watch.
	earlierWatch clientv3.WatchChan
	progress     func() error
	cleanups     []func()
}

// observe starts a cluster of three members on the engine, calls look with it, and returns the notes that look has made, one per line.
func observe(t testing.TB, e harness.Engine, look func(*testCluster)) string {
	t.Helper()
	l := &testCluster{t: t, timing: e.Timing()}
	require.NoError(t, e.Run(func() {
		var cancel context.CancelFunc
		l.ctx, cancel = context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		l.board = point.NewBoard(l.timing.Heartbeat, nil)
		spec := harness.Spec{Name: "alpha", Members: 3}
		own := t.TempDir()
		var err error
		l.members, err = e.Start(l.ctx, spec, harness.Env{
			Timing: l.timing, Board: l.board, Recorder: recorder.New(l.timing), Dir: own, Log: zap.NewNop(),
		})
		require.NoError(t, err)
		l.names = []string{"m1", "m2", "m3"}
		defer func() {
			for _, c := range l.cleanups {
				c()
			}
			l.board.Close()
			require.NoError(t, l.members.Close())
		}()
		look(l)
	}))
	return strings.Join(l.notes, "\n")
}

func (tc *testCluster) note(format string, args ...any) {
	tc.notes = append(tc.notes, fmt.Sprintf(format, args...))
}

func (tc *testCluster) inject(member string, n point.Name, k point.Kind) {
	tc.injectDecision(member, n, point.Decision{Kind: k})
}

// injectDecision enables a member's failpoint with the given decision, and returns a handle with which the test can heal the fault.
func (tc *testCluster) injectDecision(member string, n point.Name, d point.Decision) *point.Thrown {
	enabled, err := tc.board.Throw(tc.board.Path("alpha", member, n), d.Terms())
	require.NoError(tc.t, err)
	return enabled
}

// direct returns a client of the member that bypasses all failpoints.
func (tc *testCluster) direct(member string) harness.Direct {
	d, err := tc.members.Direct(member)
	require.NoError(tc.t, err)
	return d
}

// putAsync makes a member write something, and does not wait for it.
func (tc *testCluster) putAsync(member string) {
	c := tc.client(member)
	ctx, cancel := context.WithCancel(tc.ctx)
	tc.cleanups = append(tc.cleanups, cancel)
	go func() { _, _ = c.Put(ctx, "/nudge", "v") }()
}

func (tc *testCluster) isolate(member string) {
	for _, m := range tc.others(member) {
		tc.inject(member, point.PeerSend(m), point.Drop)
		tc.inject(m, point.PeerSend(member), point.Drop)
	}
}

func (tc *testCluster) others(but string) []string {
	var names []string
	for _, m := range tc.names {
		if m != but {
			names = append(names, m)
		}
	}
	return names
}

func (tc *testCluster) sleep(d time.Duration) { <-time.After(d) }

func (tc *testCluster) await(what string, holds func() bool) time.Duration {
	tc.t.Helper()
	began := time.Now()
	for !holds() {
		require.Less(tc.t, time.Since(began), 10*tc.timing.Election+tc.timing.Slack, what)
		tc.sleep(tc.timing.Heartbeat / 10)
	}
	return time.Since(began)
}

// leader waits until all running members follow the same leader, and returns that leader. If the argument but names a member, that member
// is ignored.
func (tc *testCluster) leader(but ...string) (leader string) {
	tc.t.Helper()
	tc.await("a leader", func() bool {
		leader = ""
		agreed := map[uint64]bool{}
		for _, m := range tc.names {
			s := tc.members.Status(m)
			if !s.Up || len(but) > 0 && m == but[0] {
				continue
			}
			agreed[s.Leader] = true
			if s.Leads() {
				leader = m
			}
		}
		return leader != "" && len(agreed) == 1
	})
	return leader
}

// newLeader waits until the other members have elected a leader to replace old, and checks that the election took as long as it should.
func (tc *testCluster) newLeader(old string) string {
	tc.t.Helper()
	began := time.Now()
	leader := tc.leader(old)
	took := time.Since(began)
	// A follower's election timeout counts from the last heartbeat that it received, not from the fault. In real time that heartbeat is
	// older by however long the machine kept the leader waiting, so only virtual time shows the lower bound exactly.
	early := tc.timing.Election - 2*tc.timing.Heartbeat - tc.timing.Slack
	late := bound.Bounds{Timing: tc.timing}.Election()
	if took > late || took < early && tc.members.Status(old).Up {
		tc.t.Errorf("the election took %v, want %v to %v", took, early, late)
	}
	return leader
}

func (tc *testCluster) client(member string) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{tc.members.Endpoint(member)}, DialOptions: tc.members.DialOptions(1),
		Logger: zap.NewNop(),
	})
	require.NoError(tc.t, err)
	tc.cleanups = append(tc.cleanups, func() { _ = c.Close() })
	return c
}

// put writes through a member until it succeeds.
func (tc *testCluster) put(member, key, value string) {
	tc.t.Helper()
	c := tc.client(member)
	tc.await("a write", func() bool {
		ctx, cancel := context.WithTimeout(tc.ctx, tc.timing.Election)
		defer cancel()
		_, err := c.Put(ctx, key, value)
		return err == nil
	})
}

// read returns the value, or the kind of error, of a linearizable read through a member.
func (tc *testCluster) read(member, key string) string {
	ctx, cancel := context.WithTimeout(tc.ctx, 4*tc.timing.Election)
	defer cancel()
	resp, err := tc.client(member).Get(ctx, key)
	switch {
	case err != nil:
		return errorKind(err)
	case len(resp.Kvs) == 0:
		return "nothing"
	}
	return string(resp.Kvs[0].Value)
}

// errorKind returns the text of an error, or "timeout" for every error that means one.
func errorKind(err error) string {
	switch {
	case errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded ||
		errors.Is(err, rpctypes.ErrTimeout) || errors.Is(err, rpctypes.ErrTimeoutDueToConnectionLost) ||
		errors.Is(err, rpctypes.ErrTimeoutDueToLeaderFail):
		// The server knows the client's deadline, so in real time either side may report the timeout first, each with a different error.
		return "timeout"
	default:
		return err.Error()
	}
}

// watchOn opens a watch on a member and stores it in earlierWatch. Call it before injecting a fault.
func (tc *testCluster) watchOn(m string) {
	tc.t.Helper()
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(tc.ctx))
	tc.cleanups = append(tc.cleanups, cancel)
	c := tc.client(m)
	tc.earlierWatch = c.Watch(ctx, "/conformance", clientv3.WithCreatedNotify())
	require.Equal(tc.t, "created", tc.next(tc.earlierWatch, tc.timing.Election))
	tc.progress = func() error { return c.RequestProgress(ctx) }
}

// probe writes a key through a member other than m, then sends every kind of request to m, and notes the responses.
func (tc *testCluster) probe(m string) {
	tc.t.Helper()
	limit := 2 * tc.timing.Election
	within := func() context.Context {
		ctx, cancel := context.WithTimeout(tc.ctx, limit)
		tc.cleanups = append(tc.cleanups, cancel)
		return ctx
	}
	c := tc.client(m)
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(tc.ctx))
	defer cancel()
	// Watch blocks until there is a connection, so it is called in a goroutine.
	opened := make(chan clientv3.WatchChan, 1)
	go func() { opened <- c.Watch(ctx, "/conformance", clientv3.WithCreatedNotify()) }()
	created := "unanswered"
	var watch clientv3.WatchChan
	select {
	case watch = <-opened:
		created = tc.next(watch, limit)
	case <-time.After(limit):
		cancel()
		<-opened
	}
	tc.note("creating a watch: %s", created)
	value := fmt.Sprintf("asked after %d", len(tc.notes))
	tc.put(tc.others(m)[0], "/conformance", value)
	if tc.earlierWatch != nil {
		given := tc.next(tc.earlierWatch, limit)
		tc.note("the watch from before gives: %s", given)
		err := tc.progress()
		if reason, ended := strings.CutPrefix(given, "error: "); ended && err != nil {
			// After a stream has ended, clientv3 may return the stream's error here, or open a new stream and return none. That depends on
			// timing in the client and not on the member, so the two count as the same.
			require.Equal(tc.t, reason, rpctypes.Error(err).Error())
			err = nil
		}
		tc.note("asked for progress (%v): %s", err, tc.next(tc.earlierWatch, limit))
	}
	if created == "created" {
		tc.note("the watch gives: %s", tc.next(watch, limit))
		err := c.RequestProgress(ctx)
		tc.note("asked for progress (%v): %s", err, tc.next(watch, limit))
	}
	serializable, err := c.Get(within(), "/conformance", clientv3.WithSerializable())
	switch {
	case err != nil:
		tc.note("serializable read: %s", errorKind(err))
	default:
		tc.note("serializable read: up to date %v", len(serializable.Kvs) > 0 && string(serializable.Kvs[0].Value) == value)
	}
	linearizable, err := c.Get(within(), "/conformance")
	switch {
	case err != nil:
		tc.note("linearizable read: %s", errorKind(err))
	default:
		tc.note("linearizable read: up to date %v", string(linearizable.Kvs[0].Value) == value)
	}
	_, err = c.Put(within(), "/other", "v")
	if err != nil {
		tc.note("write: %s", errorKind(err))
	} else {
		tc.note("write: done")
	}
	st, err := c.Status(within(), tc.members.Endpoint(m))
	if err != nil {
		tc.note("status: %s", errorKind(err))
	} else {
		tc.note("status: leads itself %v, has a leader %v, version %s, errors %v", st.Leader == st.Header.MemberId, st.Leader != 0,
			st.Version, st.Errors)
	}
	conn, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(tc.members.Endpoint(m), "http://"),
		append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, tc.members.DialOptions(1)...)...)
	require.NoError(tc.t, err)
	health, err := healthpb.NewHealthClient(conn).Check(within(), &healthpb.HealthCheckRequest{})
	if err != nil {
		tc.note("health: %s", errorKind(err))
	} else {
		tc.note("health: %s", health.Status)
	}
	require.NoError(tc.t, conn.Close())
}

// next describes the next response of a watch, or returns "nothing" if there is none within the limit.
func (tc *testCluster) next(watch clientv3.WatchChan, limit time.Duration) string {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case r, ok := <-watch:
		switch {
		case !ok:
			return "closed"
		case r.Err() != nil:
			return "error: " + r.Err().Error()
		case r.Created:
			return "created"
		case r.IsProgressNotify():
			return "progress"
		}
		return fmt.Sprintf("%d event", len(r.Events))
	case <-timer.C:
		return "nothing"
	}
}

// awaitHealed writes a new value, waits until the member m returns that value, and adds the note "healed".
func (tc *testCluster) awaitHealed(m string) {
	tc.t.Helper()
	tc.leader()
	value := fmt.Sprintf("after %d", len(tc.notes))
	tc.put(tc.leader(), "/conformance", value)
	tc.await("a healed member", func() bool { return tc.read(m, "/conformance") == value })
	tc.note("healed")
}
