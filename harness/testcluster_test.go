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
	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/harness/record"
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
	// earlierWatch is a watch that was opened before the fault. progress requests progress on it.
	earlierWatch clientv3.WatchChan
	progress     func() error
	cleanups     []func()
}

// observe makes an observation on an engine and returns what it noted.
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
			Timing: l.timing, Board: l.board, Recorder: record.NewRecorder(l.timing), Dir: own, Log: zap.NewNop(),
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

func (l *testCluster) note(format string, args ...any) {
	l.notes = append(l.notes, fmt.Sprintf(format, args...))
}

func (l *testCluster) inject(member string, n point.Name, k point.Kind) {
	l.injectDecision(member, n, point.Decision{Kind: k})
}

// injectDecision is like inject, for a fault that is healed before the end.
func (l *testCluster) injectDecision(member string, n point.Name, d point.Decision) *point.Thrown {
	enabled, err := l.board.Throw(l.board.Path("alpha", member, n), d.Terms())
	require.NoError(l.t, err)
	return enabled
}

// direct is a client that no fault point affects.
func (l *testCluster) direct(member string) harness.Direct {
	d, err := l.members.Direct(member)
	require.NoError(l.t, err)
	return d
}

// putAsync makes a member write something, and does not wait for it.
func (l *testCluster) putAsync(member string) {
	c := l.client(member)
	ctx, cancel := context.WithCancel(l.ctx)
	l.cleanups = append(l.cleanups, cancel)
	go func() { _, _ = c.Put(ctx, "/nudge", "v") }()
}

func (l *testCluster) isolate(member string) {
	for _, m := range l.others(member) {
		l.inject(member, point.PeerSend(m), point.Drop)
		l.inject(m, point.PeerSend(member), point.Drop)
	}
}

func (l *testCluster) others(but string) []string {
	var names []string
	for _, m := range l.names {
		if m != but {
			names = append(names, m)
		}
	}
	return names
}

// sleep blocks for d.
func (l *testCluster) sleep(d time.Duration) { <-time.After(d) }

func (l *testCluster) await(what string, holds func() bool) time.Duration {
	l.t.Helper()
	began := time.Now()
	for !holds() {
		require.Less(l.t, time.Since(began), 10*l.timing.Election+l.timing.Slack, what)
		l.sleep(l.timing.Heartbeat / 10)
	}
	return time.Since(began)
}

// leader waits until all running members, except but, follow the same leader, and returns it.
func (l *testCluster) leader(but ...string) (leader string) {
	l.t.Helper()
	l.await("a leader", func() bool {
		leader = ""
		agreed := map[uint64]bool{}
		for _, m := range l.names {
			s := l.members.Status(m)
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
func (l *testCluster) newLeader(old string) string {
	l.t.Helper()
	began := time.Now()
	leader := l.leader(old)
	took := time.Since(began)
	// A follower's election timeout counts from the last heartbeat that it received, not from the fault. In real time that heartbeat is
	// older by however long the machine kept the leader waiting, so only virtual time shows the lower bound exactly.
	early := l.timing.Election - 2*l.timing.Heartbeat - l.timing.Slack
	late := bound.Bounds{Timing: l.timing}.Election()
	if took > late || took < early && l.members.Status(old).Up {
		l.t.Errorf("the election took %v, want %v to %v", took, early, late)
	}
	return leader
}

func (l *testCluster) client(member string) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{l.members.Endpoint(member)}, DialOptions: l.members.DialOptions(1),
		Logger: zap.NewNop(),
	})
	require.NoError(l.t, err)
	l.cleanups = append(l.cleanups, func() { _ = c.Close() })
	return c
}

// put writes through a member until it succeeds.
func (l *testCluster) put(member, key, value string) {
	l.t.Helper()
	c := l.client(member)
	l.await("a write", func() bool {
		ctx, cancel := context.WithTimeout(l.ctx, l.timing.Election)
		defer cancel()
		_, err := c.Put(ctx, key, value)
		return err == nil
	})
}

// read returns the value, or the kind of error, of a linearizable read through a member.
func (l *testCluster) read(member, key string) string {
	ctx, cancel := context.WithTimeout(l.ctx, 4*l.timing.Election)
	defer cancel()
	resp, err := l.client(member).Get(ctx, key)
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
		// The server knows the client's deadline. In real time either of them may report it first, in different words.
		return "timeout"
	default:
		return err.Error()
	}
}

// watchOn opens a watch on a member before anything happens to it.
func (l *testCluster) watchOn(m string) {
	l.t.Helper()
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(l.ctx))
	l.cleanups = append(l.cleanups, cancel)
	c := l.client(m)
	l.earlierWatch = c.Watch(ctx, "/conformance", clientv3.WithCreatedNotify())
	require.Equal(l.t, "created", l.next(l.earlierWatch, l.timing.Election))
	l.progress = func() error { return c.RequestProgress(ctx) }
}

// probe writes through another member, then makes every kind of request to this one, and notes the responses.
func (l *testCluster) probe(m string) {
	l.t.Helper()
	limit := 2 * l.timing.Election
	within := func() context.Context {
		ctx, cancel := context.WithTimeout(l.ctx, limit)
		l.cleanups = append(l.cleanups, cancel)
		return ctx
	}
	c := l.client(m)
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(l.ctx))
	defer cancel()
	// Watch blocks until there is a connection, so it is called in a goroutine.
	opened := make(chan clientv3.WatchChan, 1)
	go func() { opened <- c.Watch(ctx, "/conformance", clientv3.WithCreatedNotify()) }()
	created := "unanswered"
	var watch clientv3.WatchChan
	select {
	case watch = <-opened:
		created = l.next(watch, limit)
	case <-time.After(limit):
		cancel()
		<-opened
	}
	l.note("creating a watch: %s", created)
	value := fmt.Sprintf("asked after %d", len(l.notes))
	l.put(l.others(m)[0], "/conformance", value)
	if l.earlierWatch != nil {
		given := l.next(l.earlierWatch, limit)
		l.note("the watch from before gives: %s", given)
		err := l.progress()
		if reason, ended := strings.CutPrefix(given, "error: "); ended && err != nil {
			// After a stream has ended, clientv3 may return the stream's error here, or open a new stream and return none. That depends on
			// timing in the client and not on the member, so the two count as the same.
			require.Equal(l.t, reason, rpctypes.Error(err).Error())
			err = nil
		}
		l.note("asked for progress (%v): %s", err, l.next(l.earlierWatch, limit))
	}
	if created == "created" {
		l.note("the watch gives: %s", l.next(watch, limit))
		err := c.RequestProgress(ctx)
		l.note("asked for progress (%v): %s", err, l.next(watch, limit))
	}
	serializable, err := c.Get(within(), "/conformance", clientv3.WithSerializable())
	switch {
	case err != nil:
		l.note("serializable read: %s", errorKind(err))
	default:
		l.note("serializable read: up to date %v", len(serializable.Kvs) > 0 && string(serializable.Kvs[0].Value) == value)
	}
	linearizable, err := c.Get(within(), "/conformance")
	switch {
	case err != nil:
		l.note("linearizable read: %s", errorKind(err))
	default:
		l.note("linearizable read: up to date %v", string(linearizable.Kvs[0].Value) == value)
	}
	_, err = c.Put(within(), "/other", "v")
	if err != nil {
		l.note("write: %s", errorKind(err))
	} else {
		l.note("write: done")
	}
	st, err := c.Status(within(), l.members.Endpoint(m))
	if err != nil {
		l.note("status: %s", errorKind(err))
	} else {
		l.note("status: leads itself %v, has a leader %v, version %s, errors %v", st.Leader == st.Header.MemberId, st.Leader != 0,
			st.Version, st.Errors)
	}
	conn, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(l.members.Endpoint(m), "http://"),
		append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, l.members.DialOptions(1)...)...)
	require.NoError(l.t, err)
	health, err := healthpb.NewHealthClient(conn).Check(within(), &healthpb.HealthCheckRequest{})
	if err != nil {
		l.note("health: %s", errorKind(err))
	} else {
		l.note("health: %s", health.Status)
	}
	require.NoError(l.t, conn.Close())
}

// next describes the next response of a watch, or returns "nothing" if there is none within the limit.
func (l *testCluster) next(watch clientv3.WatchChan, limit time.Duration) string {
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

// awaitHealed waits until a member has the data of the others again, and notes that.
func (l *testCluster) awaitHealed(m string) {
	l.t.Helper()
	l.leader()
	value := fmt.Sprintf("after %d", len(l.notes))
	l.put(l.leader(), "/conformance", value)
	l.await("a healed member", func() bool { return l.read(m, "/conformance") == value })
	l.note("healed")
}
