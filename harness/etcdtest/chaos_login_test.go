package etcdtest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const refusedWatch = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"

func lateLogins() etcdtest.Options {
	options := only("late-login", 20)
	options.Members = 3
	options.Auth = true
	return options
}

// connected returns the client after giving it a second to connect to all its endpoints.
func connected(client *clientv3.Client) *clientv3.Client {
	client.ActiveConnection().Connect()
	time.Sleep(time.Second)
	return client
}

func openWatch(ctx context.Context, client *clientv3.Client) error {
	watcher := clientv3.NewWatcher(client)
	defer watcher.Close()
	created := <-watcher.Watch(ctx, "/k", clientv3.WithCreatedNotify())
	return created.Err()
}

func renewNewLease(ctx context.Context, client *clientv3.Client) error {
	_, err := client.KeepAliveOnce(ctx, must(client.Grant(ctx, 60)).ID)
	return err
}

// renewAmidWrites renews a lease during concurrent writes. The login that precedes the renewal then reaches members that still have those
// writes to apply.
func renewAmidWrites(ctx context.Context, client *clientv3.Client) error {
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for i := range 10 {
			must(client.Put(ctx, fmt.Sprint("/k", i), "v"))
		}
	})
	return renewNewLease(ctx, client)
}

// openWatchOnce opens a watch inside a sync.Once. A second goroutine waits for that Once's mutex, which stops virtual time during the
// login.
func openWatchOnce(ctx context.Context, client *clientv3.Client) (err error) {
	var once sync.Once
	var callers sync.WaitGroup
	for range 2 {
		callers.Go(func() {
			once.Do(func() { err = openWatch(ctx, client) })
		})
	}
	callers.Wait()
	return err
}

func probeNewWatch(ctx context.Context, etcd *etcdtest.Cluster) string {
	return fmt.Sprint(openWatch(ctx, connected(etcd.Client())))
}

func trustNewWatch(t *testing.T, etcd *etcdtest.Cluster) {
	require.NoError(t, openWatch(t.Context(), connected(etcd.Client())))
}

func TestLateLoginFailsOnlyStreams(t *testing.T) {
	testutil.SkipIfShort(t)
	plain := func(c clientv3.Config) clientv3.Config { return c }
	oneEndpoint := func(c clientv3.Config) clientv3.Config {
		c.Endpoints = c.Endpoints[:1]
		return c
	}
	retryWatch := func(ctx context.Context, client *clientv3.Client) error {
		for range 2 { // Each fault refuses one attempt, so two retries are enough.
			if openWatch(ctx, client) == nil {
				return nil
			}
			time.Sleep(100 * time.Millisecond)
		}
		return openWatch(ctx, client)
	}
	writeAfterLogin := func(ctx context.Context, client *clientv3.Client) error {
		_ = openWatch(ctx, client) // Opening a watch logs in again, which gives the client a new token.
		_, err := client.Put(ctx, "/k", "v")
		return err
	}

	for _, c := range []struct {
		name   string
		config func(clientv3.Config) clientv3.Config
		call   func(context.Context, *clientv3.Client) error
		want   string
	}{
		{"a new watch is refused", plain, openWatch, refusedWatch},
		{"a watch that is opened under a mutex is refused", plain, openWatchOnce, refusedWatch},
		{"a lease renewal is refused", plain, renewNewLease, rpctypes.ErrInvalidAuthToken.Error()},
		{"a lease renewal during concurrent writes is refused", plain, renewAmidWrites, rpctypes.ErrInvalidAuthToken.Error()},
		{"a write with the new token succeeds", plain, writeAfterLogin, ""},
		{"a watch that is retried succeeds", plain, retryWatch, ""},
		{"a watch succeeds if the client has only one endpoint", oneEndpoint, openWatch, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			failure := ""
			faulted := false
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				client := connected(must(clientv3.New(c.config(etcd.Config()))))
				defer client.Close()
				if err := c.call(t.Context(), client); err != nil {
					require.True(t, etcd.Faulted(), err)
					failure = err.Error()
				}
				faulted = faulted || etcd.Faulted()
			}, lateLogins())

			require.True(t, faulted)
			require.Equal(t, c.want, failure)
		})
	}
}
