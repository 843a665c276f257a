package fault_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/tidb"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
	"github.com/stormwatch/stormwatch/scenarios"
)

// effect is a test case that injects a fault into a real etcd, and checks what clients and members then observe.
type effect struct {
	name string
	body func(*fixture)
}

// effects covers all faults that can be injected into any cluster.
func effects() []effect {
	return slices.Concat(
		diskEffects(), peerEffects(), clientEffects(), watchEffects(), callEffects(), memberEffects(), clusterEffects(),
		defragmentEffects(),
	)
}

// effectCase is an effect together with the cluster on which it is tested.
type effectCase struct {
	effect
	cluster harness.Spec
	idle    bool // use a workload that writes nothing at all while it is paused
}

// allEffects returns the test cases for all faults, each with the cluster that it needs.
func allEffects() []effectCase {
	var list []effectCase
	add := func(cluster harness.Spec, effects []effect) {
		for _, e := range effects {
			list = append(list, effectCase{effect: e, cluster: cluster})
		}
	}
	add(harness.Spec{Name: "alpha", Members: 3}, effects())
	add(harness.Spec{Name: "alpha", Members: 3, TLS: true}, certificateEffects())
	add(harness.Spec{Name: "alpha", Members: 3, Auth: true}, authEffects())
	for _, e := range idleDiskEffects() {
		list = append(list, effectCase{effect: e, cluster: harness.Spec{Name: "alpha", Members: 3}, idle: true})
	}
	return list
}

func TestFaultEffectsInVirtualTime(t *testing.T) {
	testutil.Long(t)
	for _, e := range allEffects() {
		t.Run(e.name, func(t *testing.T) { runEffect(t, virtual.New(t, 1), e) })
	}
}

// embeddedEffects names the cases that run in real time outside the nightly run too, because they reach code of the embedded engine that no
// test of that engine covers. The other cases use the same code on all engines.
var embeddedEffects = []string{
	"a failed write ends the member, and its data are good",
	"a disk is also repaired while another fault slows it",
	"a member that starts while its disk fails dies again, until the heal",
	"a hung apply stops events and not the rest",
	"a slow apply delays the answer to a write",
	"a slow link delays commits and keeps the leader",
	"refusal turns away new connections only",
	"a reset cuts what is open and what comes",
	"half-open connections carry nothing for good, and new ones work",
	"a write whose answer is dropped took effect",
	"a member that lost its disk comes back under its name with another id and all data",
	"a member list names an address at which nothing listens, until the heal",
	"a learner refuses clients until it is promoted",
	"a restored cluster has the keys, the revision and the leases of its backup",
	"expired certificates turn away new connections until they are renewed, and leave open ones",
	"expired tokens are refused, passwords are not, and open watches continue",
}

func TestFaultEffectsInRealTime(t *testing.T) {
	testutil.Long(t)
	cases := allEffects()
	if !testutil.IsNightly() {
		cases = slices.DeleteFunc(cases, func(e effectCase) bool { return !slices.Contains(embeddedEffects, e.name) })
		require.Len(t, cases, len(embeddedEffects), "an effect was renamed")
	}
	for _, e := range cases {
		t.Run(e.name, func(t *testing.T) {
			t.Parallel()
			runEffect(t, embedded.Engine{}, e)
		})
	}
}

// fixture is a run with one cluster of three members, in which a test injects faults and checks their effects.
type fixture struct {
	*harness.World
	t      *realtime.Attempt
	alpha  *harness.Cluster
	target harness.Target // the endpoints and credentials for a client of the cluster
	// cleanups close the test's clients and watches when the effect's body ends. t.Cleanup would be too late, because it runs after virtual
	// time has ended.
	cleanups  []func()
	completed bool // whether the effect's body ran to its end
}

// runEffect tests an effect on an engine, and tries again if a scheduling delay of the machine has disturbed the run.
func runEffect(t *testing.T, e harness.Engine, tc effectCase) {
	t.Helper()
	var fx *fixture
	r := realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
		fx = &fixture{t: a}
		r := fx.run(t, e, tc)
		if fx.completed && r.Stalled != nil {
			// The effect's body has completed despite the scheduling delay. Change the outcome so that the run is not repeated.
			r.Outcome = record.Skipped
		}
		return r
	})
	require.NotEqual(t, record.NotJudged, r.Outcome, r.Cause)
	require.True(t, fx.completed, r.String())
}

// run executes the effect's body as a scenario. It starts a manager only because every run needs one, and the verdict on that manager is
// ignored.
func (fx *fixture) run(t *testing.T, e harness.Engine, tc effectCase) *harness.Result {
	candidate := scenarios.Reference()
	candidate.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := scenarios.Reference().New(s)
		return targetRecorder{m, fx}, err
	}
	// Keep only the workload's advancer programs, because the others write whenever they refresh a lease, even during a load pause.
	if tc.idle {
		w := candidate.Workloads[0]
		advancer := slices.DeleteFunc(w.Programs(), func(p harness.Program) bool { return !strings.HasPrefix(p.Name, "advancer") })
		w.Programs, candidate.Kinds = func() []harness.Program { return advancer }, []string{tidb.Checkpoint}
		candidate.Workloads = []*harness.Workload{w}
	}
	dir := t.TempDir()
	if e.Dir() != "" {
		dir = ""
	}
	timing := e.Timing().Brief()
	return harness.Execute(t.Context(), e, harness.Scenario{
		Name: "an-effect", Clusters: []harness.Spec{tc.cluster},
		Body: func(w *harness.World) {
			fx.World = w
			fx.alpha = w.Cluster("alpha")
			defer fx.close()
			w.StartManager()
			tc.body(fx)
			fx.completed = true
		},
	}, candidate, harness.Options{Seed: 1, Dir: dir, Timing: &timing})
}

// targetRecorder wraps a manager, and stores the target of each Apply in the fixture, so that the test can create clients of its own.
type targetRecorder struct {
	harness.Manager
	fixture *fixture
}

func (r targetRecorder) Apply(ctx context.Context, targets []harness.Target) error {
	if len(targets) > 0 {
		r.fixture.target = targets[0]
	}
	return r.Manager.Apply(ctx, targets)
}

func (fx *fixture) close() {
	for _, c := range slices.Backward(fx.cleanups) {
		c()
	}
}

// inject checks that the fault's String method returns text, injects the fault, and returns the injection so that the test can heal it.
func (fx *fixture) inject(f harness.Fault, text string) *harness.Injection {
	fx.t.Helper()
	require.Equal(fx.t, text, f.String())
	return fx.Inject(f)
}

// stopWrites stops the workload and the manager, and waits until no member has anything left to write to its disk. A member may apply an
// entry before it has saved that the entry is committed, but it answers a read only afterwards. So stopWrites ends with a read from each
// member.
func (fx *fixture) stopWrites() {
	fx.t.Helper()
	fx.Manage()
	fx.alpha.PauseLoad()
	fx.await(func() bool {
		applied := fx.alpha.Leader().Status().Applied
		return !slices.ContainsFunc(fx.alpha.Members(), func(m *harness.Member) bool { return m.Status().Applied != applied })
	}, "a member has not applied everything")
	for _, m := range fx.alpha.Members() {
		fx.value(fx.client(m))
	}
}

// limit is how long the test waits for something that takes no time when nothing is wrong.
func (fx *fixture) limit() time.Duration { return fx.Timing().Election + fx.Timing().Slack }

// maxElectionRounds is how many rounds an election may take. A round fails on a split vote, which happens at least half the time if all
// remaining members must agree. This many failures in a row happen once in a million elections.
const maxElectionRounds = 20

// awaitTimeout is how long a test waits for something that must happen eventually. It is far longer than the failover bound, because raft
// sets no limit on how long an election takes.
func (fx *fixture) awaitTimeout() time.Duration {
	return fx.Bounds().FaultEstimate() + maxElectionRounds*2*fx.Timing().Election
}

// await fails the attempt unless the condition eventually holds.
func (fx *fixture) await(cond func() bool, msg string) {
	fx.t.Helper()
	deadline := time.Now().Add(fx.awaitTimeout())
	for !cond() {
		if time.Now().After(deadline) {
			require.FailNow(fx.t, msg)
		}
		fx.Sleep(fx.Timing().Observe)
	}
}

// client is a client of one member.
func (fx *fixture) client(m *harness.Member) *clientv3.Client {
	return fx.clientOf([]string{m.Endpoint()})
}

// clientOf is a client of the given endpoints.
func (fx *fixture) clientOf(endpoints []string) *clientv3.Client {
	config := fx.target.Config()
	config.Endpoints = endpoints
	c, err := clientv3.New(config)
	require.NoError(fx.t, err)
	fx.cleanups = append(fx.cleanups, func() { _ = c.Close() })
	return c
}

// put writes the key /test with the client, and returns how long the write took.
func (fx *fixture) put(c *clientv3.Client) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), fx.limit())
	defer cancel()
	began := time.Now()
	_, err := c.Put(ctx, "/test", "v")
	return time.Since(began), err
}

// read makes a serializable read, which a member answers without its peers, and returns how long the read took.
func (fx *fixture) read(c *clientv3.Client) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), fx.limit())
	defer cancel()
	began := time.Now()
	_, err := c.Get(ctx, "/test", clientv3.WithSerializable())
	return time.Since(began), err
}

// watch is a watch opened by the test.
type watch struct {
	fixture  *fixture
	client   *clientv3.Client
	ctx      context.Context
	channel  clientv3.WatchChan
	revision int64 // the revision of the last event received
}

// openWatch opens a watch on a member.
func (fx *fixture) openWatch(m *harness.Member) *watch {
	fx.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	w := &watch{fixture: fx, client: fx.client(m), ctx: ctx}
	fx.cleanups = append(fx.cleanups, cancel)
	w.channel = w.client.Watch(ctx, "/test", clientv3.WithCreatedNotify())
	r, err := w.next()
	require.NoError(fx.t, err)
	require.True(fx.t, r.Created)
	return w
}

var errNoResponse = errors.New("the watch gives nothing")

// next returns the watch's next response, or errNoResponse if none arrives in time.
func (w *watch) next() (clientv3.WatchResponse, error) {
	timer := time.NewTimer(w.fixture.limit())
	defer timer.Stop()
	select {
	case r := <-w.channel:
		return r, r.Err()
	case <-timer.C:
		return clientv3.WatchResponse{}, errNoResponse
	}
}

// requireEvent requires that the watch's next response has exactly one event, with a higher revision than the previous event.
func (w *watch) requireEvent() {
	t := w.fixture.t
	t.Helper()
	r, err := w.next()
	require.NoError(t, err)
	require.Len(t, r.Events, 1)
	require.Greater(t, r.Events[0].Kv.ModRevision, w.revision)
	w.revision = r.Events[0].Kv.ModRevision
}

// requireSilent requires that the watch gets no response within fixture.limit.
func (w *watch) requireSilent(msg string) {
	w.fixture.t.Helper()
	_, err := w.next()
	require.ErrorIs(w.fixture.t, err, errNoResponse, msg)
}

// requireProgress requires that a request for progress is answered.
func (w *watch) requireProgress() {
	t := w.fixture.t
	t.Helper()
	require.NoError(t, w.client.RequestProgress(w.ctx))
	r, err := w.next()
	require.NoError(t, err)
	require.True(t, r.IsProgressNotify())
}

// awaitNewLeader waits until every running member except old follows a leader other than old.
func (fx *fixture) awaitNewLeader(old *harness.Member) {
	fx.t.Helper()
	fx.await(func() bool {
		for _, m := range fx.alpha.Members() {
			s := m.Status()
			if m != old && s.Up && (s.Leader == 0 || s.Leader == old.Status().ID) {
				return false
			}
		}
		return true
	}, "no other leader")
}

// awaitOneLeader waits until all members follow one leader.
func (fx *fixture) awaitOneLeader() {
	fx.t.Helper()
	fx.await(func() bool {
		leader := fx.alpha.Members()[0].Status().Leader
		return leader != 0 && !slices.ContainsFunc(fx.alpha.Members(), func(m *harness.Member) bool { return m.Status().Leader != leader })
	}, "the members do not agree on a leader")
}

// awaitWritable waits until a client can write.
func (fx *fixture) awaitWritable(c *clientv3.Client) {
	fx.t.Helper()
	fx.await(func() bool { _, err := fx.put(c); return err == nil }, "the client is still stuck")
}

// awaitFastWrites waits until a client's writes take less than a limit.
func (fx *fixture) awaitFastWrites(c *clientv3.Client, limit time.Duration) {
	fx.t.Helper()
	fx.await(func() bool {
		took, err := fx.put(c)
		return err == nil && took < limit
	}, "writes are slow after the heal")
}
