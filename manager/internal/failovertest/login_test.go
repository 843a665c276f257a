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

// etcd logs a warning for each request with an expired token.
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

// beforeLogin returns config with a function that sees each login first.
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

// A member refuses a token until it has applied the login (etcd #18437).
func TestNewStreamsAwaitTheirLogin(t *testing.T) {
	for name, use := range map[string]func(context.Context, *clientv3.Client, clientv3.LeaseID) error{
		"Watch": func(ctx context.Context, c *clientv3.Client, _ clientv3.LeaseID) error {
			watcher := clientv3.NewWatcher(c)
			defer watcher.Close()
			created := <-watcher.Watch(ctx, key, clientv3.WithCreatedNotify())
			return created.Err()
		},
		"KeepAliveOnce": func(ctx context.Context, c *clientv3.Client, lease clientv3.LeaseID) error {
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

// The renewal logs in at the leader, and then waits for the bad member to apply that.
func TestRenewalLeavesMemberWhileAwaitingLogin(t *testing.T) {
	for name, dies := range map[string]bool{"hangs": false, "dies": true} {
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

// The manual states this limit, and advises NewWatcher.
func TestOwnWatcherSparesLaterWatchesAfterAMove(t *testing.T) {
	testutil.Long(t)
	for name, ownWatcher := range map[string]bool{"shared": false, "own": true} {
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

				heal := etcd.Inject(fault.Blackhole(follower)) // just before a renewal, which then logs in again
				time.Sleep(6 * time.Second)
				heal()
				time.Sleep(6 * time.Minute) // an unused token expires

				later := <-c.Watch(t.Context(), "/later", clientv3.WithCreatedNotify())
				require.Equal(t, ownWatcher, later.Err() == nil, later.Err())
			}, etcdtest.Options{Auth: true})
		})
	}
}
