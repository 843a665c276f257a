package failover_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/failover"
)

// When the auth token of an idle client expires, the client must log in again, exactly once. Otherwise etcd would log a warning for every
// probe that has the expired token.
func TestIdleClientRenewsTokenOnce(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		c := open(t, etcd.Config())
		c.Watch(t.Context(), key)
		logins := c.count("Authenticate")
		time.Sleep(time.Minute)
		require.Equal(t, logins, c.count("Authenticate"))
		require.Zero(t, c.count("MemberList"), "probes pass no interceptor")

		etcd.Inject(fault.ExpireTokens(etcd.Cluster()))
		time.Sleep(time.Minute)
		require.Equal(t, logins+1, c.count("Authenticate"))
	}, etcdtest.Options{Auth: true})
}

// beforeLogin returns a copy of config whose client calls hook with each Authenticate request before it sends the request.
func beforeLogin(config clientv3.Config, hook func(*pb.AuthenticateRequest)) clientv3.Config {
	config.DialTimeout = time.Minute
	config.DialOptions = append(config.DialOptions, grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if login, ok := in.(*pb.AuthenticateRequest); ok {
				hook(login)
			}
			return next(ctx, method, in, out, cc, opts...)
		}))
	return config
}

func TestProbesAwaitOneSlowLogin(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		const loginTime = 12 * time.Second
		c := open(t, beforeLogin(etcd.Config(), func(*pb.AuthenticateRequest) { time.Sleep(loginTime) }))
		watch := c.Watch(t.Context(), key)
		logins := c.count("Authenticate")

		etcd.Inject(fault.ExpireTokens(etcd.Cluster()))
		time.Sleep(loginTime + 8*time.Second)
		require.Equal(t, logins+1, c.count("Authenticate"))

		etcd.Inject(fault.Isolate(etcd.Watched()))
		requireDelivery(t, etcd, watch, promised+loginTime)
	}, etcdtest.Options{Auth: true})
}

func TestRefusedPasswordWaitsForClientsOwnLogin(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var wrong atomic.Bool
		c := open(t, beforeLogin(etcd.Config(), func(login *pb.AuthenticateRequest) {
			if wrong.Load() {
				login.Password = "wrong"
			}
		}))
		loginsAfterExpiry := func(wait time.Duration) int {
			before := c.count("Authenticate")
			etcd.Inject(fault.ExpireTokens(etcd.Cluster()))
			time.Sleep(wait)
			return c.count("Authenticate") - before
		}

		wrong.Store(true)
		require.Equal(t, 1, loginsAfterExpiry(100*time.Second))

		wrong.Store(false)
		_, err := c.Get(t.Context(), key)
		require.NoError(t, err)
		require.Equal(t, 1, loginsAfterExpiry(3*time.Second))
	}, etcdtest.Options{Auth: true})
}

func TestWatchOutlivesLoginThatTimesOut(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		m := etcd.Cluster().Followers()[0]
		plain := newClient(t, etcd.Config(m)).Watch(within(t, time.Minute), key)
		protected := open(t, etcd.Config(m)).Watch(t.Context(), key)

		rejoin := etcd.Inject(fault.Isolate(m))
		reconnect := etcd.Inject(fault.Reset(m))
		reconnect()
		time.Sleep(20 * time.Second)
		rejoin()

		ended := <-plain
		require.Error(t, ended.Err())
		requireDelivery(t, etcd, protected, promised)
	}, etcdtest.Options{Auth: true})
}

func TestNewFailsWithoutQuorum(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		m := etcd.Cluster().Followers()[0]
		etcd.Inject(fault.Isolate(m))
		config := etcd.Config(m)
		config.DialTimeout = time.Minute

		_, err := clientv3.New(failover.Protect(config))
		require.ErrorContains(t, err, "etcdserver: request timed out")
	}, etcdtest.Options{Auth: true})
}

func TestIntervalMayOutlastToken(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		const interval = 5 * time.Second
		watch := open(t, etcd.Config(), interval).Watch(t.Context(), key)
		time.Sleep(interval / 2)
		for round := range 11 {
			if round == 8 {
				etcd.Inject(fault.Blackhole(etcd.Watched()))
			}
			etcd.Inject(fault.ExpireTokens(etcd.Cluster()))
			time.Sleep(interval)
		}
		requireDelivery(t, etcd, watch, time.Second)
	}, etcdtest.Options{Auth: true})
}

// A member rejects an auth token until the member has applied the login that created the token (etcd #18437). With failover.Protect, a new
// stream waits for that, and so succeeds on a slow member where a plain client's stream fails.
func TestNewStreamsAwaitTheirLogin(t *testing.T) {
	for name, use := range map[string]func(context.Context, *clientv3.Client, clientv3.LeaseID) error{
		"a new watch succeeds on a slow member": func(ctx context.Context, c *clientv3.Client, _ clientv3.LeaseID) error {
			watcher := clientv3.NewWatcher(c)
			defer watcher.Close()
			created := <-watcher.Watch(ctx, key, clientv3.WithCreatedNotify())
			return created.Err()
		},
		"KeepAliveOnce succeeds on a slow member": func(ctx context.Context, c *clientv3.Client, lease clientv3.LeaseID) error {
			_, err := c.KeepAliveOnce(ctx, lease)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				plain := newClient(t, etcd.Config())
				protected := open(t, etcd.Config())
				lease, err := plain.Grant(t.Context(), 600)
				require.NoError(t, err)
				failures := func(c *clientv3.Client) (all []error) {
					for range 12 {
						if err := use(t.Context(), c, lease.ID); err != nil {
							all = append(all, err)
						}
					}
					return all
				}

				late := etcd.Cluster().Followers()[0]
				for _, lag := range []time.Duration{5 * time.Millisecond, 1500 * time.Millisecond} {
					heal := etcd.Inject(fault.SlowApply(late, lag))
					require.NotEmpty(t, failures(plain))
					require.Empty(t, failures(protected.Client))
					heal()
				}
			}, etcdtest.Options{Auth: true})
		})
	}
}

// The client logs in at the leader, and then sends a lease renewal to a follower that never applies the login. The renewal must move to
// another member in time.
func TestRenewalLeavesMemberWhileAwaitingLogin(t *testing.T) {
	for name, dies := range map[string]bool{
		"renews the lease elsewhere if the member hangs":                    false,
		"renews the lease elsewhere if the member hangs and is then killed": true,
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				bad := etcd.Cluster().Followers()[0]
				c := open(t, etcd.Config(etcd.Leader(), bad), time.Minute)
				lease, err := c.Grant(t.Context(), 600)
				require.NoError(t, err)
				time.Sleep(time.Second)
				turnTo(t, c.Client, bad)

				etcd.Inject(fault.HangApply(bad))
				renewed := make(chan error)
				go func() {
					_, err := c.KeepAliveOnce(within(t, time.Second), lease.ID)
					renewed <- err
				}()
				time.Sleep(100 * time.Millisecond)
				if dies {
					etcd.Inject(fault.Kill(bad))
				}
				require.NoError(t, <-renewed)
			}, etcdtest.Options{Auth: true})
		})
	}
}

// A watch stream keeps the auth token with which it was opened. If the client logs in again after the stream has moved, that token expires
// unused, and new watches on the stream fail. manager/failover/README.md describes this limitation, and recommends a separate stream from
// clientv3.NewWatcher.
func TestOwnWatcherSparesLaterWatchesAfterAMove(t *testing.T) {
	testutil.Long(t)
	for name, ownWatcher := range map[string]bool{
		"a later watch fails if it shares the stream that has moved":             false,
		"a later watch succeeds if the watch that has moved has its own Watcher": true,
	} {
		t.Run(name, func(t *testing.T) {
			etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				follower := etcd.Cluster().Followers()[0]
				config := etcd.Config()
				config.Endpoints = []string{follower.Endpoint()}
				c := newClient(t, failover.Protect(config))
				session, err := concurrency.NewSession(c, concurrency.WithTTL(21))
				require.NoError(t, err)
				defer session.Orphan()
				time.Sleep(time.Second)

				watcher := c.Watcher
				if ownWatcher {
					watcher = clientv3.NewWatcher(c)
					defer watcher.Close()
				}
				watcher.Watch(t.Context(), key)
				c.SetEndpoints(etcd.Config().Endpoints...)
				time.Sleep(5 * time.Second)

				// The fault begins just before a lease renewal, so the renewal stream also moves, and logs in again.
				heal := etcd.Inject(fault.Blackhole(follower))
				time.Sleep(6 * time.Second)
				heal()
				// Wait until the watch stream's token has expired. etcd expires a token after five minutes without use.
				time.Sleep(6 * time.Minute)

				later := <-c.Watch(t.Context(), "/later", clientv3.WithCreatedNotify())
				require.Equal(t, ownWatcher, later.Err() == nil, later.Err())
			}, etcdtest.Options{Auth: true})
		})
	}
}
