package harness_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestMirrorKeepsUnknownHealthAfterError(t *testing.T) {
	gone := errors.New("the watch was closed")
	for claimed, want := range map[harness.Health]harness.Health{
		harness.HealthUnknown: harness.HealthUnknown, harness.UpToDate: harness.OutOfDate, harness.OutOfDate: harness.OutOfDate,
	} {
		follow := func(_ context.Context, _ harness.Target, publish func(harness.View)) error {
			publish(harness.View{Health: claimed})
			return gone
		}
		m, err := harness.Mirror{FollowTarget: follow}.New(harness.Setup{})
		require.NoError(t, err)
		views := make(chan harness.View, 2)
		m.(harness.Pusher).Push(func(_ string, v harness.View) { views <- v })
		require.NoError(t, m.Apply(t.Context(), []harness.Target{{Cluster: "alpha"}}))
		require.Equal(t, harness.View{Health: claimed}, <-views)
		require.Equal(t, harness.View{Health: want, Err: gone}, <-views)
		require.NoError(t, m.Close())
	}
}

// A second Apply gives the Mirror a password while no member is reachable, so the login fails. The Mirror must keep its last view.
func TestMirrorKeepsViewWhileLoginFails(t *testing.T) {
	known := harness.Facts{{Kind: "instance", Name: "one"}: "here"}
	m, err := harness.Mirror{
		Follow: func(ctx context.Context, _ *clientv3.Client, publish func(harness.View)) error {
			publish(harness.View{Facts: known, Revision: 7})
			<-ctx.Done()
			return nil
		},
		Client: func(c *clientv3.Config) { c.DialTimeout = time.Millisecond },
	}.New(harness.Setup{})
	require.NoError(t, err)
	views := make(chan harness.View, 9)
	m.(harness.Pusher).Push(func(_ string, v harness.View) { views <- v })
	refusing := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, errors.New("refused") })
	target := harness.Target{Cluster: "alpha", Endpoints: []string{"http://alpha"}, DialOptions: []grpc.DialOption{refusing}}
	require.NoError(t, m.Apply(t.Context(), []harness.Target{target}))
	require.Equal(t, known, (<-views).Facts)
	target.Username, target.Password = "somebody", "new"
	require.NoError(t, m.Apply(t.Context(), []harness.Target{target}))
	v := <-views
	require.ErrorContains(t, v.Err, "log in: ")
	require.Equal(t, harness.View{Facts: known, Revision: 7, Err: v.Err}, v)
	require.NoError(t, m.Close())
}

// etcd answers a login only once the member has applied all earlier entries, so a login can hang. The Mirror must time out and try again.
func TestMirrorRetriesUnansweredLogin(t *testing.T) {
	testutil.SkipIfShort(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	logins, over := make(chan struct{}, 9), make(chan struct{})
	member := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		logins <- struct{}{}
		<-over // the fake member never responds, not even after the request's deadline
		return nil
	}))
	go func() { _ = member.Serve(listener) }()
	t.Cleanup(func() {
		close(over)
		member.Stop()
	})
	m, err := harness.Mirror{Follow: func(context.Context, *clientv3.Client, func(harness.View)) error { return nil }}.New(harness.Setup{})
	require.NoError(t, err)
	views := make(chan harness.View, 9)
	m.(harness.Pusher).Push(func(_ string, v harness.View) { views <- v })
	target := harness.Target{Cluster: "alpha", Endpoints: []string{"http://" + listener.Addr().String()}, Username: "u", Password: "p"}
	require.NoError(t, m.Apply(t.Context(), []harness.Target{target}))
	<-logins
	select {
	case v := <-views:
		require.ErrorIs(t, v.Err, context.DeadlineExceeded)
	case <-time.After(30 * time.Second):
		require.Fail(t, "the mirror still waits for its first login")
	}
	<-logins // waits for the Mirror's second login
	require.NoError(t, m.Close())
}

func TestMirrorCallsOwnBesideFollowTarget(t *testing.T) {
	called := make(chan string, 2)
	mirror := harness.Mirror{
		FollowTarget: func(ctx context.Context, target harness.Target, _ func(harness.View)) error {
			called <- "follows " + target.Endpoints[0]
			<-ctx.Done()
			return nil
		},
		Own: func(ctx context.Context, client *clientv3.Client, _ harness.Lock, _ func(bool)) error {
			called <- "owns " + client.Endpoints()[0]
			<-ctx.Done()
			return nil
		},
	}
	m, err := mirror.New(harness.Setup{Workload: &harness.Workload{Locks: []harness.Lock{{Prefix: "/night/"}}}})
	require.NoError(t, err)
	defer m.Close()
	noDial := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, errors.New("no etcd") })
	target := harness.Target{Cluster: "alpha", Endpoints: []string{"etcd.invalid:2379"}, DialOptions: []grpc.DialOption{noDial}}

	require.NoError(t, m.Apply(t.Context(), []harness.Target{target}))

	require.ElementsMatch(t, []string{"follows etcd.invalid:2379", "owns etcd.invalid:2379"}, []string{<-called, <-called})
}
