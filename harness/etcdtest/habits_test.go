package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// The tests in this file cover things that real services do, such as using their own dialer or handling signals, and that must work without
// Options.Isolate.

type dialer = func(context.Context, string) (net.Conn, error)

func putThrough(t *testing.T, etcd *etcdtest.Cluster, dial dialer) error {
	client := ownClient(etcd, grpc.WithContextDialer(dial))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err := client.Put(ctx, "/k", "v")
	return err
}

func TestOwnDialerGetsFaultsAndSendsNoQuery(t *testing.T) {
	nameServer := func(context.Context, string, string) (net.Conn, error) {
		t.Error("a query was sent")
		return nil, net.ErrClosed
	}
	defer func(before *net.Resolver) { net.DefaultResolver = before }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: nameServer}

	for name, dial := range map[string]dialer{
		"without context": func(_ context.Context, address string) (net.Conn, error) { return net.Dial("tcp", address) },
		"own resolver": func(ctx context.Context, address string) (net.Conn, error) {
			d := net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: nameServer}}
			_, err := d.DialContext(ctx, "tcp", address)
			return nil, fmt.Errorf("wrapped: %w", err)
		},
	} {
		etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			rival := etcd.Instance(2)
			etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 2))
			require.NoError(t, putThrough(t, etcd, dial), name)
			require.ErrorIs(t, putThrough(t, rival, dial), context.DeadlineExceeded, name)
		}, etcdtest.Options{Members: 1})
	}
}

func TestRefusalOfOwnDialerStandsAndIsNamed(t *testing.T) {
	if !inChild(t, "FAIL", `own dialer did not reach m1.alpha:\d+: not allowed`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		require.NoError(t, putThrough(t, etcd, func(context.Context, string) (net.Conn, error) { return nil, errors.New("not allowed") }))
	})
}

func TestCodeMayListenForSignals(t *testing.T) {
	if !inChild(t, "PASS", `3 runs passed`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
		defer stop()
		_, _ = etcd.Client().Get(ctx, "/k")
		time.Sleep(time.Second)
	}, etcdtest.Options{Runs: 3})
}

func TestSharedStateIsNotBlamedOnAFault(t *testing.T) {
	if !isChild() {
		require.Regexp(t, `fails when it is repeated, so refused@\S+ may not be the cause.*Options.Isolate`, runChild(t, t.Name()))
		return
	}
	registered := false
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		require.False(t, registered)
		registered = true
		readKeys(t, etcd, 1)
	})
}
