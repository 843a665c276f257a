package harness_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/stormwatch/stormwatch/fakes/lock"
	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// own is the example from the comment of NewOwner. It takes the lock with a concurrency.Mutex, and reports ownership until
// its session or ctx ends.
func own(ctx context.Context, client *clientv3.Client, lock harness.Lock, owns func(bool)) error {
	session, err := concurrency.NewSession(client)
	if err != nil {
		return err
	}
	defer session.Close()
	if err := concurrency.NewMutex(session, strings.TrimSuffix(lock.Prefix, "/")).Lock(ctx); err != nil {
		return err
	}
	owns(true)
	defer owns(false)
	select {
	case <-session.Done():
	case <-ctx.Done():
	}
	return nil
}

func TestNewOwnerJudgesLockingCode(t *testing.T) {
	testutil.SkipIfShort(t)
	c := harness.NewOwner("mine", harness.Mirror{Own: own}, lock.Workload(), services.Workload())
	r := execute(t, []harness.Spec{{Name: "alpha", Members: 3, Auth: true}}, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		w.Inject(fault.Kill(alpha.Leader())).RequireRecovery(alpha)
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Len(t, r.Record.Owned, 2)
	for _, v := range r.Verdicts {
		if v.Check == "freshness" || v.Check == "recovery" {
			require.Equal(t, "the manager shows nothing", v.Evidence)
		}
	}

	cutOff := func(w *harness.World) {
		w.StartManager()
		w.StartRival()
		w.Inject(fault.BlackholeManager(w.Cluster("alpha"), 1))
		w.Sleep(w.Timing().LeaseTTL + w.Bounds().Expiry())
	}
	r = execute(t, threeMembers, c, cutOff)
	require.Contains(t, r.String(), "two managers owned ", "the session learns late that its lease has expired")

	r = harness.Execute(t.Context(), virtual.New(t, 1), harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: startManager}, c,
		harness.Options{Seed: 1, Workload: "services"})
	require.Equal(t, record.Skipped, r.Outcome)
	require.Contains(t, r.Cause, "the workload services has no locks or elections")
}

// A manager may release a lock for good, for example because its job is finished. The run passes although nobody takes the lock again.
func TestReleasedLockMayStayVacant(t *testing.T) {
	testutil.SkipIfShort(t)
	var done sync.Map // keyed by the lock's Subject
	once := func(ctx context.Context, client *clientv3.Client, lock harness.Lock, owns func(bool)) error {
		if _, over := done.Load(lock.Subject); over {
			return nil
		}
		working, stop := context.WithTimeout(ctx, time.Minute)
		defer stop()
		err := own(working, client, lock, owns)
		done.Store(lock.Subject, err)
		return err
	}
	c := harness.NewOwner("once", harness.Mirror{Own: once}, lock.Workload())
	r := execute(t, oneMember, c, func(w *harness.World) {
		w.StartManager()
		w.Sleep(2 * time.Minute)
		w.RequireOwner(w.Cluster("alpha"))
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

// The second manager never tries to take the lock. When the first manager closes, the lock stays without an owner. The time that the second
// manager is allowed for its startup must not hide that failure.
func TestStandbyMustTakeOver(t *testing.T) {
	testutil.SkipIfShort(t)
	var taken sync.Map // keyed by the lock's Subject
	first := func(ctx context.Context, client *clientv3.Client, lock harness.Lock, owns func(bool)) error {
		if _, late := taken.LoadOrStore(lock.Subject, true); late {
			return nil
		}
		return own(ctx, client, lock, owns)
	}
	r := execute(t, threeMembers, harness.NewOwner("first", harness.Mirror{Own: first}, lock.Workload()), func(w *harness.World) {
		w.StartManager()
		w.StartRival()
		w.CloseManager()
		w.RequireOwner(w.Cluster("alpha"))
		w.CloseRival()
	})
	require.Contains(t, r.String(), "manager 2 could have taken over")
}

// If a manager creates its lock keys outside the prefix that the workload declares, the failure names the expected prefix.
func TestMisplacedLockKeyReportsExpectedPrefix(t *testing.T) {
	elsewhere := func(ctx context.Context, client *clientv3.Client, lock harness.Lock, owns func(bool)) error {
		return own(ctx, client, harness.Lock{Subject: lock.Subject, Prefix: "/my/election/" + lock.Subject.Name}, owns)
	}
	r := execute(t, threeMembers, harness.NewOwner("mine", harness.Mirror{Own: elsewhere}, lock.Workload()), startManager)
	require.Equal(t, []string{"one owner"}, r.FailedChecks(), r.String())
	require.Regexp(t, `the declared prefix (/locks/backup/|/leaders/scheduler/) never had a key, .* lies outside it`, r.String())
}

func TestErrorFromOwnIsRecorded(t *testing.T) {
	refused := func(ctx context.Context, client *clientv3.Client, lock harness.Lock, _ func(bool)) error {
		_, err := client.Put(ctx, lock.Prefix+"me", "", clientv3.WithLease(7))
		return err
	}
	r := execute(t, oneMember, harness.NewOwner("mine", harness.Mirror{Own: refused}, lock.Workload()), startManager)
	require.NotEmpty(t, r.Record.Errors, r.String())
	require.Equal(t, "etcdserver: requested lease not found", r.Record.Errors[0].Text)
}

// One Mirror may have both Follow and Own. The run then records both its views and its ownership of locks.
func TestMirrorCombinesFollowAndOwn(t *testing.T) {
	follow := func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		for r := range client.Watch(ctx, "/jobs/", clientv3.WithPrefix(), clientv3.WithRev(1)) {
			facts := harness.Facts{}
			now, err := client.Get(ctx, "/jobs/", clientv3.WithPrefix(), clientv3.WithRev(r.Header.Revision))
			if err != nil {
				return err
			}
			for _, kv := range now.Kvs {
				facts[harness.Subject{Kind: lock.Job, Name: strings.TrimPrefix(string(kv.Key), "/jobs/")}] = string(kv.Value)
			}
			publish(harness.View{Facts: facts, Revision: r.Header.Revision})
		}
		return ctx.Err()
	}
	c := harness.NewCandidate("both", harness.Mirror{Follow: follow, Own: own}.New, lock.Workload())
	r := execute(t, threeMembers, c, startManager)
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Len(t, r.Record.Owned, 2)
	require.NotEmpty(t, r.Record.Views)
}

// When a cluster's endpoints change, the Mirror calls Own again before the first call has returned. If the first call then reports that it
// no longer owns the lock, the second call's claim must remain.
func TestClaimSurvivesReleaseByEarlierCall(t *testing.T) {
	calls, over := make(chan func(bool), 2), make(chan struct{})
	o, err := harness.Mirror{Own: func(ctx context.Context, _ *clientv3.Client, _ harness.Lock, owns func(bool)) error {
		owns(true)
		calls <- owns
		<-over
		return ctx.Err()
	}}.New(harness.Setup{Workload: &harness.Workload{Locks: lock.Workload().Locks[:1]}})
	require.NoError(t, err)
	defer func() { require.NoError(t, o.Close()) }()
	apply := func(endpoint string) {
		require.NoError(t, o.Apply(t.Context(), []harness.Target{{Cluster: "alpha", Endpoints: []string{endpoint}}}))
	}
	apply("http://" + refusingAddress(t))
	before := <-calls
	changed := make(chan struct{})
	go func() {
		defer close(changed)
		apply(refusingAddress(t)) // without a scheme, it counts as another endpoint
	}()
	<-calls
	before(false)
	require.Len(t, o.(harness.Claimer).Claims("alpha"), 1)
	close(over)
	<-changed
}

// refusingAddress returns an address that this process has reserved, and at which nothing listens.
func refusingAddress(t testing.TB) string {
	t.Helper()
	address, err := proc.RefusingAddress()
	require.NoError(t, err)
	return address
}
