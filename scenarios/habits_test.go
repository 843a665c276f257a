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
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// nameServer is a connection on which no query gets an answer.
type nameServer struct {
	net.Conn
	record func(query string)
}

func (n nameServer) Write(query []byte) (int, error) {
	n.record(string(query))
	return 0, net.ErrClosed
}

// The second run would crash if the first had made the channels of package net or signal.
func TestClientMayDialLookUpAndHandleSignals(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	var mu sync.Mutex
	var queries string
	defer func(before *net.Resolver) { net.DefaultResolver = before }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		conn, _ := net.Pipe()
		return nameServer{conn, func(query string) {
			mu.Lock()
			defer mu.Unlock()
			queries += query
		}}, nil
	}}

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
	require.Contains(t, r.FailedOracles(), "freshness", "the faults reach it")

	require.True(t, strings.Contains(queries, "metrics"), "other names are looked up as before")
	require.False(t, strings.Contains(queries, "alpha"), "a query for a member was sent")
}
