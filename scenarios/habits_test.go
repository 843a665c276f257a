package scenarios_test

import (
	"context"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// nameServer is a fake connection to a DNS server, which records each query and never answers.
type nameServer struct {
	net.Conn
	record func(query string)
}

func (n nameServer) Write(query []byte) (int, error) {
	n.record(string(query))
	return 0, net.ErrClosed
}

// resolverOf returns a DNS resolver that passes its queries to record, and sends nothing over the network.
func resolverOf(record func(query string)) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		conn, _ := net.Pipe()
		return nameServer{conn, record}, nil
	}}
}

// Packages net and os/signal create global channels on first use. The test makes two runs, because the second would crash if those channels
// had been created inside the virtual time of the first.
func TestClientMayDialLookUpAndHandleSignals(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	var mu sync.Mutex
	var queries string
	defer func(before *net.Resolver) { net.DefaultResolver = before }(net.DefaultResolver)
	net.DefaultResolver = resolverOf(func(query string) {
		mu.Lock()
		defer mu.Unlock()
		queries += query
	})

	client := topologyClient()
	candidate := client.candidate()
	candidate.New = harness.Mirror{FollowTarget: func(ctx context.Context, target harness.Target, publish func(harness.View)) error {
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
		defer stop()
		for _, name := range []string{"m1.alpha", "metrics.invalid"} {
			_, err := net.DefaultResolver.LookupHost(ctx, name)
			assert.Error(t, err)
		}

		dial := func(_ context.Context, address string) (net.Conn, error) { return net.Dial("tcp", address) }
		target.DialOptions = []grpc.DialOption{grpc.WithContextDialer(dial)}
		return client.follow(ctx, target, publish)
	}}.New

	r := runFollower(t, candidate, "watch alpha/m1; 5s for 5s Kill(alpha/m1)")
	require.Equal(t, record.Passed, r.Outcome, r.String())

	r = runFollower(t, candidate, "watch alpha/m1; 5s for 40s WithholdEvents(alpha/m1)")
	require.Contains(t, r.FailedChecks(), "freshness", "the faults reach it")

	require.True(t, strings.Contains(queries, "metrics"), "other names are looked up as before")
	require.False(t, strings.Contains(queries, "alpha"), "a query for a member was sent")
}

func TestClientThatNeedsALookupIsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	defer func(before *net.Resolver) { net.DefaultResolver = before }(net.DefaultResolver)
	net.DefaultResolver = resolverOf(func(string) {})
	candidate := topologyClient().candidate()
	candidate.New = harness.Mirror{FollowTarget: func(ctx context.Context, _ harness.Target, _ func(harness.View)) error {
		_, err := net.DefaultResolver.LookupHost(ctx, "m1.alpha")
		return err
	}}.New

	r := runFollower(t, candidate, "leader-moved")
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.Contains(t, r.Cause, "use the embedded engine")
}

// Session.Close revokes the lease with the session's context. If that context has already ended, the request is never sent, and the lease
// is left behind.
func TestRevocationWithAnEndedContextLeavesTheLease(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	candidate := harness.NewClient("session", func(ctx context.Context, client *clientv3.Client) error {
		session, err := concurrency.NewSession(client, concurrency.WithContext(ctx))
		if err != nil {
			return err
		}
		_, _ = client.Put(ctx, "/session", "", clientv3.WithLease(session.Lease()))
		<-ctx.Done()
		_, err = client.Delete(context.WithoutCancel(ctx), "/session")
		_ = session.Close()
		return err
	}, harness.Keys(nil))

	r := runFollower(t, candidate, "until 5s")
	require.Len(t, r.Failed(), 1, r.String())
	require.Equal(t, "lease-left", r.Failed()[0].Diagnosis)
}
