package manager_test

import (
	"context"
	"path"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
)

const registeredKey, otherRegisteredKey = ownPrefix + "a", ownPrefix + "b"

// registrant is a manager with the default timeouts that has written the value "first" to its own key, registeredKey.
type registrant struct {
	*manager.Manager
	t     *testing.T
	etcd  *etcdtest.Cluster
	admin *clientv3.Client
	// leaseCalls counts the manager's LeaseGrant and LeaseRevoke requests.
	leaseCalls atomic.Int64
	// While holding is true, the manager's writes time out without reaching etcd. held is the last such write, which a test can send late.
	holding atomic.Bool
	held    atomic.Pointer[pb.TxnRequest]
}

func runRegistrant(t *testing.T, body func(t *testing.T, r *registrant)) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		r := startRegistrant(t, etcd, configWith(guard.Options{}))
		defer r.Close()
		body(t, r)
	}, etcdtest.Options{Members: 1})
}

func startRegistrant(t *testing.T, etcd *etcdtest.Cluster, cfg manager.Config) *registrant {
	r := &registrant{t: t, etcd: etcd, admin: etcd.Client()}
	r.Manager = startManager(t, cfg, r.target())
	r.set(registeredKey, "first")
	time.Sleep(time.Second)
	return r
}

func (r *registrant) target() manager.Target {
	options := []grpc.DialOption{grpc.WithChainUnaryInterceptor(r.intercept)}
	return manager.Target{Cluster: "alpha", Endpoints: r.etcd.Endpoints(), DialOptions: options}
}

func (r *registrant) intercept(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	switch path.Base(method) {
	case "LeaseGrant", "LeaseRevoke":
		r.leaseCalls.Add(1)
	case "Txn":
		txn := req.(*pb.TxnRequest)
		if r.holding.Load() && len(txn.Compare) > 0 {
			r.held.Store(txn)
			<-ctx.Done()
			return ctx.Err()
		}
	}
	return invoke(ctx, method, req, reply, cc, opts...)
}

func (r *registrant) set(key, value string) {
	require.NoError(r.t, r.SetRegistration(manager.Registration{Keys: []manager.KeyValue{{Key: key, Value: value}}}))
}

// retarget adds a user name and a password to the target, so that the manager reconnects to the same cluster. etcd has no users in these
// tests, and therefore accepts any login.
func (r *registrant) retarget() {
	changed := r.target()
	changed.Username = "user"
	changed.Password = "unused"
	require.NoError(r.t, r.Apply(r.t.Context(), []manager.Target{changed}))
}

func (r *registrant) stored() *mvccpb.KeyValue {
	r.t.Helper()
	resp, err := r.admin.Get(r.t.Context(), registeredKey)
	require.NoError(r.t, err)
	require.Len(r.t, resp.Kvs, 1, "the registration")
	return resp.Kvs[0]
}

func TestRegistrationKeepsItsLease(t *testing.T) {
	changeOften := func(r *registrant, times int) {
		for i := range times {
			r.set(registeredKey, strconv.Itoa(i))
			time.Sleep(100 * time.Millisecond)
		}
	}
	for name, disturb := range map[string]func(r *registrant){
		"keeps the lease if the value changes while etcd is out of space": func(r *registrant) {
			defer r.etcd.Inject(fault.Alarm(r.etcd.Cluster()))()
			r.set(registeredKey, "refused")
			time.Sleep(time.Minute)
		},
		"keeps the lease if the key and the target change while etcd is out of space": func(r *registrant) {
			defer r.etcd.Inject(fault.Alarm(r.etcd.Cluster()))()
			old, err := r.Cluster("alpha")
			require.NoError(r.t, err)
			r.set(otherRegisteredKey, "refused")
			r.retarget()
			time.Sleep(time.Minute)
			_, err = old.View()
			require.ErrorIs(r.t, err, manager.ErrClusterGone)
			r.set(registeredKey, "first")
			time.Sleep(10 * time.Second)
		},
		"keeps the lease if the value changes faster than etcd answers": func(r *registrant) {
			defer r.etcd.Inject(fault.DelayManager(r.etcd.Cluster(), 1, 150*time.Millisecond))()
			changeOften(r, 600)
		},
		"keeps the lease through an outage that begins just before the keys are refreshed": func(r *registrant) {
			time.Sleep(28 * time.Second)
			defer r.etcd.Inject(fault.BlackholeManager(r.etcd.Cluster(), 1))()
			changeOften(r, 180)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runRegistrant(t, func(t *testing.T, r *registrant) {
				before := r.stored()
				disturb(r)
				r.set(registeredKey, "last")
				time.Sleep(20 * time.Second)

				after := r.stored()
				require.Equal(t, "last", string(after.Value))
				require.Equal(t, before.CreateRevision, after.CreateRevision, "the key was missing in between")
				require.EqualValues(t, 1, r.leaseCalls.Load(), "grants and revocations")

				require.NoError(t, r.Close())
				require.Empty(t, r.etcd.Get(registeredKey))
			})
		})
	}
}

func TestLateWriteDoesNotUndoRegistration(t *testing.T) {
	for name, c := range map[string]struct {
		late         []manager.KeyValue
		last         string
		delay, grace time.Duration
	}{
		"a late write of an older value does not overwrite the current value": {
			late: []manager.KeyValue{{Key: registeredKey, Value: "late"}}, last: "last",
		},
		"a late write does not overwrite a value that was changed back to the original": {
			late: []manager.KeyValue{{Key: registeredKey, Value: "late"}}, last: "first",
		},
		"a late deletion does not remove a key that was registered again": {last: "first"},
		"a late write of a key that was just unregistered is gone within 2 s": {
			late: []manager.KeyValue{{Key: otherRegisteredKey, Value: "late"}}, last: "first", grace: 2 * time.Second,
		},
		"a late write of a key that was unregistered a minute ago is gone within 31 s": {
			late: []manager.KeyValue{{Key: otherRegisteredKey, Value: "late"}}, last: "first", delay: time.Minute, grace: 31 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			runRegistrant(t, func(t *testing.T, r *registrant) {
				r.holding.Store(true)
				require.NoError(t, r.SetRegistration(manager.Registration{Keys: c.late}))
				// After 7 s, the manager is in its last attempt to write the registration.
				time.Sleep(7 * time.Second)
				r.holding.Store(false)
				r.set(registeredKey, c.last)
				time.Sleep(3*time.Second + c.delay)

				require.NotNil(t, r.held.Load())
				_, err := pb.NewKVClient(r.admin.ActiveConnection()).Txn(t.Context(), r.held.Load())
				require.NoError(t, err)
				require.Equal(t, c.last, r.etcd.Get(registeredKey))

				time.Sleep(c.grace)
				require.Empty(t, r.etcd.Get(otherRegisteredKey))
			})
		})
	}
}

func TestMissingRegistrationReturnsQuickly(t *testing.T) {
	runRegistrant(t, func(t *testing.T, r *registrant) {
		for range 3 {
			_, err := r.admin.Delete(t.Context(), registeredKey)
			require.NoError(t, err)
			time.Sleep(2 * time.Second)

			_, err = r.admin.Revoke(t.Context(), clientv3.LeaseID(r.stored().Lease))
			require.NoError(t, err)
			time.Sleep(2 * time.Second)
			require.Equal(t, "first", r.etcd.Get(registeredKey))
		}
	})
}

func TestOverlappingProcessesDoNotFight(t *testing.T) {
	runRegistrant(t, func(t *testing.T, old *registrant) {
		oldLease := old.stored().Lease
		time.Sleep(10 * time.Second)
		young := startRegistrant(t, old.etcd, configWith(guard.Options{}))
		defer young.Close()
		youngLease := young.stored().Lease
		require.NotEqual(t, oldLease, youngLease)

		time.Sleep(20 * time.Second)
		require.Equal(t, oldLease, old.stored().Lease, "after the old process's refresh")
		require.EqualValues(t, 3, old.stored().Version)

		require.NoError(t, old.Close())
		time.Sleep(2 * time.Second)
		require.Equal(t, youngLease, young.stored().Lease)
	})
}

func TestDroppedKeyOfAnotherClientStays(t *testing.T) {
	runRegistrant(t, func(t *testing.T, r *registrant) {
		r.etcd.Put(registeredKey, "theirs")
		r.set(otherRegisteredKey, "ours")
		time.Sleep(5 * time.Second)
		require.Equal(t, "ours", r.etcd.Get(otherRegisteredKey))
		require.Equal(t, "theirs", r.etcd.Get(registeredKey))
	})
}

func TestRegistrationMovesToAnotherCluster(t *testing.T) {
	runRegistrant(t, func(t *testing.T, r *registrant) {
		beta := r.etcd.StartAnother("beta")
		require.NoError(t, r.Apply(t.Context(), []manager.Target{{Cluster: "alpha", Endpoints: beta.Endpoints()}}))
		time.Sleep(5 * time.Second)
		require.Equal(t, "first", beta.Get(registeredKey))
		require.Empty(t, r.etcd.Get(registeredKey))
	})
}

func TestFailingRegistrationIsVisible(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		metrics := newRegistry()
		core, logs := observer.New(zap.WarnLevel)
		var notified atomic.Bool
		cfg := configWithMetrics(metrics, guard.Options{})
		cfg.Logger = zap.New(core)
		cfg.OnChange = func(_ string, v manager.View) { notified.Store(v.RegistrationErr != nil) }

		heal := etcd.Inject(fault.FailRequest(etcd.Leader(), "LeaseGrant"))
		r := startRegistrant(t, etcd, cfg)
		defer r.Close()
		time.Sleep(90 * time.Second)
		require.ErrorContains(t, view(t, r.Manager, "alpha").RegistrationErr, "grant lease")
		require.True(t, notified.Load())
		require.EqualValues(t, 1, metrics.sum(t, "stormwatch_manager_registration_failing"))
		require.Equal(t, 2, logs.FilterMessage("registration is delayed").Len())

		heal()
		time.Sleep(5 * time.Second)
		require.NoError(t, view(t, r.Manager, "alpha").RegistrationErr)
		require.False(t, notified.Load())
		require.Zero(t, metrics.sum(t, "stormwatch_manager_registration_failing"))

		etcd.Inject(fault.DropKeepAlives(etcd.Leader()))
		time.Sleep(25 * time.Second)
		require.ErrorContains(t, view(t, r.Manager, "alpha").RegistrationErr, "renew lease")
	}, etcdtest.Options{Members: 1})
}

func TestLeaseConfirmedLateDoesNotExpire(t *testing.T) {
	runRegistrant(t, func(t *testing.T, r *registrant) {
		require.NoError(t, r.SetRegistration(manager.Registration{}))
		time.Sleep(11 * time.Second)

		// etcd grants the lease 12 s into the test, but the manager gets the answer only after 45 s, and so misses the regular renewal at
		// 45 s. The lease would expire before the next regular renewal at 60 s, so the manager must renew the lease earlier.
		heal := r.etcd.Inject(fault.DropAnswer(r.etcd.Leader(), "LeaseGrant"))
		r.set(registeredKey, "second")
		time.Sleep(34 * time.Second)
		heal()
		time.Sleep(7 * time.Second)

		before := r.stored()
		time.Sleep(15 * time.Second)
		require.Equal(t, before.CreateRevision, r.stored().CreateRevision, "the key was missing in between")
	})
}

func TestContestedKeyDoesNotStopHeartbeat(t *testing.T) {
	runRegistrant(t, func(t *testing.T, r *registrant) {
		registration := instance("a")
		require.NoError(t, r.SetRegistration(registration))
		time.Sleep(27 * time.Second)
		before := r.etcd.Get(registration.Heartbeat)

		contested := registration.Keys[0]
		r.etcd.Inject(fault.DelayManager(r.etcd.Cluster(), 1, 300*time.Millisecond))
		for range 60 {
			r.etcd.Put(contested.Key, "theirs")
			time.Sleep(150 * time.Millisecond)
		}
		require.NotEqual(t, before, r.etcd.Get(registration.Heartbeat))

		time.Sleep(30 * time.Second)
		require.Equal(t, contested.Value, r.etcd.Get(contested.Key))
	})
}
