package scenarios_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/tidb"
)

// The scenarios judge a manager only by its views. The tests in this file make the calls that BR and TiProxy would make instead:
// WaitCheckpointAdvance, Topology, and those of a cluster's handle. They run on real etcd servers in virtual time.

const backupCheckpointKey = "/tidb/br-stream/checkpoint/backup/central_global"

// tidbRun is a manager of package tidb, with the bounds that follow from its options.
type tidbRun struct {
	*tidb.Manager
	t      *testing.T
	bounds bound.Bounds
}

// runTiDB runs a test with a new cluster. The test fails if one of its faults never takes effect.
func runTiDB(t *testing.T, test func(t *testing.T, alpha *etcdtest.Cluster)) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}
	etcdtest.Run(t, test)
}

// startTiDB starts a manager, and waits until its views are healthy.
func startTiDB(t *testing.T, options manager.WatchOptions, targets ...manager.Target) *tidbRun {
	t.Helper()
	options, err := options.Complete()
	require.NoError(t, err)
	timing := bound.Production()
	timing.ProgressInterval = options.ProgressInterval
	timing.IdleTimeout = options.IdleTimeout
	timing.RequestTimeout = options.RequestTimeout

	m, err := tidb.New(tidb.Config{Manager: manager.Config{Watch: options}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close()) })
	require.NoError(t, m.Apply(t.Context(), targets))
	r := &tidbRun{Manager: m, t: t, bounds: bound.Bounds{Timing: timing}}
	time.Sleep(r.bounds.Start(1))
	for _, target := range targets {
		require.True(t, r.view(target.Cluster).Healthy, target.Cluster)
	}
	return r
}

func (r *tidbRun) view(cluster string) tidb.View {
	r.t.Helper()
	v, ok := r.View(cluster)
	require.True(r.t, ok, cluster)
	return v
}

func (r *tidbRun) handle(cluster string) *manager.Cluster {
	r.t.Helper()
	c, err := r.Cluster(cluster)
	require.NoError(r.t, err)
	return c
}

// requireBackends requires that the topology has exactly the given backends, and that none of them is stale.
func (r *tidbRun) requireBackends(want ...string) {
	r.t.Helper()
	backends, err := r.Topology()
	require.NoError(r.t, err)
	require.ElementsMatch(r.t, want, slices.Collect(maps.Keys(backends)))
	for name, backend := range backends {
		require.False(r.t, backend.Stale, "%s is stale", name)
	}
}

// checkpointWait is a call of WaitCheckpointAdvance in the background. Its results are set when done is closed.
type checkpointWait struct {
	t    *testing.T
	done chan struct{}
	next uint64
	err  error
}

func (r *tidbRun) beginWait(cluster string, current uint64) *checkpointWait {
	w := &checkpointWait{t: r.t, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		w.next, w.err = r.WaitCheckpointAdvance(r.t.Context(), cluster, "backup", current)
	}()
	r.t.Cleanup(func() { <-w.done })
	return w
}

func (w *checkpointWait) endsWithin(limit time.Duration) bool {
	select {
	case <-w.done:
		return true
	case <-time.After(limit):
		return false
	}
}

func (w *checkpointWait) requireBlocked(d time.Duration) {
	w.t.Helper()
	if w.endsWithin(d) {
		require.Failf(w.t, "the wait ended early", "it returned %d, %v", w.next, w.err)
	}
}

func (w *checkpointWait) requireAdvance(want uint64, limit time.Duration) {
	w.t.Helper()
	require.True(w.t, w.endsWithin(limit), "the wait for checkpoint %d took longer than %v", want, limit)
	require.NoError(w.t, w.err)
	require.Equal(w.t, want, w.next)
}

func (w *checkpointWait) requireError(limit time.Duration) error {
	w.t.Helper()
	require.True(w.t, w.endsWithin(limit), "the wait did not fail within %v", limit)
	require.Error(w.t, w.err)
	return w.err
}

// targetOn returns the target with the endpoints of the given members, or of all members.
func targetOn(etcd *etcdtest.Cluster, members ...*harness.Member) manager.Target {
	return manager.Target{Cluster: etcd.Cluster().Name(), Endpoints: etcd.Endpoints(members...)}
}

func checkpointValue(checkpoint uint64) string {
	return string(binary.BigEndian.AppendUint64(nil, checkpoint))
}

func putBackend(etcd *etcdtest.Cluster, address string) {
	etcd.Put("/topology/tidb/"+address+"/info", "{}")
	etcd.Put("/topology/tidb/"+address+"/ttl", "1")
}

// keepBackend announces a TiDB server, and rewrites its ttl key at the given interval until stop is called, as TiDB does.
func keepBackend(etcd *etcdtest.Cluster, address string, interval time.Duration) (stop func()) {
	putBackend(etcd, address)
	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case now := <-time.After(interval):
				etcd.Put("/topology/tidb/"+address+"/ttl", fmt.Sprint(now.UnixNano()))
			case <-stopped:
				return
			}
		}
	})
	return func() {
		close(stopped)
		running.Wait()
	}
}

func dropProgress(etcd *etcdtest.Cluster, members []*harness.Member) (heal func()) {
	var heals []func()
	for _, member := range members {
		heals = append(heals, etcd.Inject(fault.DropProgress(member)))
	}
	return func() {
		for _, heal := range heals {
			heal()
		}
	}
}

// In tidb #69047, a wait whose watch gets no progress responses fails with the idle timeout, and BR waits again.
func TestBRWaitFailsWhenProgressIsDropped(t *testing.T) {
	testutil.Parallel(t)
	for name, withoutProbe := range map[string]bool{"with probes": false, "without probes": true} {
		t.Run(name, func(t *testing.T) {
			options := tidb.PresetBR()
			options.WithoutProbe = withoutProbe
			runTiDB(t, func(t *testing.T, alpha *etcdtest.Cluster) { brWaitWithoutProgress(t, alpha, options) })
		})
	}
}

func brWaitWithoutProgress(t *testing.T, alpha *etcdtest.Cluster, options manager.WatchOptions) {
	putBackend(alpha, "a:4000")
	r := startTiDB(t, options, targetOn(alpha))
	wait := r.beginWait("alpha", 0)
	// Progress requests are still answered, so any idle timeout during this time is a false alarm.
	wait.requireBlocked(options.IdleTimeout + r.bounds.IdleLate())
	r.requireBackends("alpha/a:4000")

	// The last response arrived up to one progress interval before the fault.
	heal := dropProgress(alpha, alpha.Cluster().AttachedMembers())
	wait.requireBlocked(options.IdleTimeout - options.ProgressInterval - r.bounds.IdleLate())
	var idle *manager.IdleTimeoutError
	require.ErrorAs(t, wait.requireError(options.ProgressInterval+2*r.bounds.IdleLate()), &idle)
	require.InDelta(t, options.IdleTimeout, idle.Elapsed, float64(r.bounds.IdleLate()))

	// The error stays in the view, but must not fail the next wait.
	heal()
	wait = r.beginWait("alpha", 0)
	wait.requireBlocked(options.IdleTimeout + r.bounds.IdleLate())
	require.Error(t, r.view("alpha").Err)
	alpha.Put(backupCheckpointKey, checkpointValue(1))
	wait.requireAdvance(1, r.bounds.DeliveryTime())
	r.requireBackends("alpha/a:4000")
}

func TestDefaultWaitOutlastsDroppedProgress(t *testing.T) {
	runTiDB(t, func(t *testing.T, alpha *etcdtest.Cluster) {
		putBackend(alpha, "a:4000")
		r := startTiDB(t, manager.WatchOptions{}, targetOn(alpha))
		wait := r.beginWait("alpha", 0)

		// Wait for one more timeout than there are members, so that the watches have to return to a member that they have left.
		members := alpha.Cluster().Members()
		heal := dropProgress(alpha, members)
		var previous *manager.IdleTimeoutError
		for range len(members) + 1 {
			wait.requireBlocked(r.bounds.Timing.IdleTimeout + r.bounds.Attach())
			var idle *manager.IdleTimeoutError
			require.ErrorAs(t, r.view("alpha").Err, &idle)
			require.NotSame(t, previous, idle)
			previous = idle
		}
		alpha.Put(backupCheckpointKey, checkpointValue(1))
		wait.requireAdvance(1, r.bounds.LostMember())

		heal()
		putBackend(alpha, "b:4000")
		time.Sleep(r.bounds.FailoverBound(1))
		r.requireBackends("alpha/a:4000", "alpha/b:4000")
	})
}

// In tidb #69047, a slow disk cost the leader its leadership. It kept serving the watch, seconds late, so no idle timeout fired.
func TestCallsLeaveDeposedSlowLeader(t *testing.T) {
	runTiDB(t, func(t *testing.T, alpha *etcdtest.Cluster) {
		leader := alpha.Leader()
		members := append([]*harness.Member{leader}, alpha.Cluster().Followers()...)
		r := startTiDB(t, manager.WatchOptions{}, targetOn(alpha, members...))
		require.Contains(t, alpha.Cluster().AttachedMembers(), leader)
		handle := r.handle("alpha")
		timing := r.bounds.Timing

		// The leader misses its heartbeats only once it has a write to save.
		alpha.Inject(fault.SlowDisk(leader, 3*timing.Election))
		defer keepBackend(alpha, "a:4000", timing.Load)()
		alpha.Eventually(r.bounds.Election(), func() bool { return slices.ContainsFunc(members[1:], (*harness.Member).Leads) })
		time.Sleep(r.bounds.FailoverBound(1))

		// The old leader needs three election timeouts for each write, so only the other members can meet these limits.
		backends := []string{"alpha/a:4000"}
		for current := range uint64(3) {
			wait := r.beginWait("alpha", current)
			alpha.Put(backupCheckpointKey, checkpointValue(current+1))
			wait.requireAdvance(current+1, r.bounds.DeliveryTime())

			address := fmt.Sprintf("b%d:4000", current)
			putBackend(alpha, address)
			backends = append(backends, "alpha/"+address)
			time.Sleep(r.bounds.DeliveryTime())
			r.requireBackends(backends...)

			ctx, cancel := context.WithTimeout(t.Context(), timing.RequestTimeout+r.bounds.DeliveryTime())
			response, err := handle.Get(ctx, backupCheckpointKey)
			cancel()
			require.NoError(t, err)
			require.Len(t, response.Kvs, 1)
			require.Equal(t, checkpointValue(current+1), string(response.Kvs[0].Value))
		}
		require.False(t, leader.Leads())
	})
}

// In tiproxy #1104, a single reload adds, updates and removes clusters. Its review found readers that kept a closed cluster.
func TestCallsFollowReload(t *testing.T) {
	runTiDB(t, func(t *testing.T, alpha *etcdtest.Cluster) {
		beta, gamma := alpha.StartAnother("beta"), alpha.StartAnother("gamma")
		for _, etcd := range []*etcdtest.Cluster{alpha, beta, gamma} {
			putBackend(etcd, "a:4000")
		}
		followers := alpha.Cluster().Followers()
		r := startTiDB(t, manager.WatchOptions{}, targetOn(alpha, followers[0]), targetOn(beta))
		r.requireBackends("alpha/a:4000", "beta/a:4000")
		oldAlpha, oldBeta := r.handle("alpha"), r.handle("beta")
		oldClient, err := oldAlpha.Client(t.Context())
		require.NoError(t, err)
		alphaWait, betaWait := r.beginWait("alpha", 0), r.beginWait("beta", 0)
		betaWait.requireBlocked(r.bounds.DeliveryTime())

		// The reload changes the endpoints of alpha, removes beta and adds gamma. The new endpoint does not answer at first, so the old
		// one has to serve alpha meanwhile.
		heal := alpha.Inject(fault.Blackhole(followers[1]))
		require.NoError(t, r.Apply(t.Context(), []manager.Target{targetOn(alpha, followers[1]), targetOn(gamma)}))
		require.ErrorIs(t, betaWait.requireError(r.bounds.DeliveryTime()), manager.ErrClusterGone)
		requireHandleGone(t, oldBeta, beta, manager.ClusterGoneError{Cluster: "beta"})
		alphaWait.requireBlocked(r.bounds.Start(1))
		r.requireBackends("alpha/a:4000", "gamma/a:4000")
		v, err := oldAlpha.View()
		require.NoError(t, err)
		require.NotNil(t, v.Pending)

		heal()
		alpha.Eventually(r.bounds.FailoverBound(1), func() bool { return r.view("alpha").Pending == nil })
		requireHandleGone(t, oldAlpha, alpha, manager.ClusterGoneError{Cluster: "alpha", Replaced: true})
		require.Error(t, oldClient.Ctx().Err())
		r.requireBackends("alpha/a:4000", "gamma/a:4000")

		// The wait from before the reload must see a checkpoint that is written through a new handle.
		client, err := r.handle("alpha").Client(t.Context())
		require.NoError(t, err)
		_, err = client.Put(t.Context(), backupCheckpointKey, checkpointValue(1))
		require.NoError(t, err)
		alphaWait.requireAdvance(1, r.bounds.DeliveryTime())
	})
}

// requireHandleGone requires that each call of a handle of the cluster etcd fails with the error want.
func requireHandleGone(t *testing.T, handle *manager.Cluster, etcd *etcdtest.Cluster, want manager.ClusterGoneError) {
	t.Helper()
	address := etcd.Leader().Endpoint()
	errs := make(map[string]error)
	_, errs["View"] = handle.View()
	_, errs["Get"] = handle.Get(t.Context(), backupCheckpointKey)
	_, errs["Client"] = handle.Client(t.Context())
	_, errs["DialContext"] = handle.DialContext(t.Context(), "tcp", address)
	_, errs["HTTPClient"] = handle.HTTPClient().Get("http://" + address + "/health")
	for method, err := range errs {
		var gone *manager.ClusterGoneError
		require.ErrorAs(t, err, &gone, method)
		require.Equal(t, want, *gone, method)
	}
}
