package scenarios_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// After a certificate rotation, the manager's client with the old certificates loses its connections before it has revoked its lease, and
// cannot connect again. That lease is left to expire, which must not count as a leak.
func TestLeaseMayExpireAfterCertificateRotation(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	s := harness.Scenario{
		Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3, TLS: true}},
		Body: func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager()
			w.Sleep(w.Bounds().Registered())
			w.Inject(fault.RotateCertificates(alpha))
			var closed []*harness.Injection
			for _, m := range alpha.Members() {
				closed = append(closed, w.Inject(fault.Refuse(m)))
			}
			w.Manage(alpha)
			for _, m := range alpha.Members() {
				closed = append(closed, w.Inject(fault.Reset(m)))
			}
			for _, c := range closed {
				c.Heal()
			}
			w.RequireFresh(alpha)
		},
	}
	timing := bound.Production()
	timing.Stay = 0 // End the run at once, or the lease would expire before the manager is closed.
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1, Timing: &timing})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

// A follower forwards a login to the leader. If the leader crashes just then, the login gets no answer until it times out, and the manager
// must still recover in time. The subtests kill the leader at different moments during the logins that follow a reload. They use the short
// timing of real-time runs.
func TestReferenceRepeatsLostLoginInTime(t *testing.T) {
	testutil.Long(t)
	testutil.Parallel(t)
	timing := bound.Compressed()
	timing.Slack = 0
	latency := timing.Heartbeat / 10

	for _, after := range []time.Duration{3 * latency, 5 * latency, 7 * latency} {
		t.Run(after.String(), func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}

			body := func(w *harness.World) {
				alpha := w.Cluster("alpha")
				leader := alpha.Leader()
				w.StartManager(harness.WatchOn(leader))
				w.Inject(fault.ChangePassword(alpha))
				w.Sleep(timing.RequestTimeout)

				w.Inject(fault.SlowLink(leader, latency, 0))
				w.Manage(alpha)
				w.Sleep(after)
				w.Inject(fault.Kill(leader)).RequireRecovery(alpha)
			}
			s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3, Auth: true}}, Body: body}
			harness.Run(t, virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1, Timing: &timing})
		})
	}
}

// oneLogin is a manager that gives up on a cluster for good if its first login fails.
type oneLogin struct{ harness.Manager }

func (l oneLogin) Apply(ctx context.Context, targets []harness.Target) error {
	return l.Manager.Apply(ctx, slices.DeleteFunc(targets, func(t harness.Target) bool {
		if t.Username == "" {
			return false
		}
		config := t.Config()
		config.DialTimeout = bound.Production().RequestTimeout
		client, err := clientv3.New(config)
		if err != nil {
			return true
		}
		return client.Close() != nil
	}))
}

func TestManagerWithoutLoginRetryFails(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}
	c := flawed.Sound()
	sound := c.New
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := sound(s)
		return oneLogin{m}, err
	}
	c.Caught = "freshness"
	s := scenarioByName(t, "auth-cluster-added-unreachable")
	requireCaught(t, harness.Execute(t.Context(), virtual.New(t, 1), s, c, options(1, s, c, "")), c)
}

func TestUnreachableClusterNeedsNoCredentials(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	c := managerByName(t, "stop-the-world-reload")
	c.NoCredentials = true

	requireCaught(t, execute(t, scenarioByName(t, "cluster-added-unreachable"), c), c)
}

func TestEachHalfOfCredentialsIsDeclaredAlone(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}

	c := watcherAfter(func(_ context.Context, config *clientv3.Config) error {
		config.Username = ""
		return nil
	})
	on := func(spec harness.Spec) *harness.Result {
		spec.Name = "alpha"
		spec.Members = 1
		start := func(w *harness.World) { w.StartManager() }
		return execute(t, harness.Scenario{Name: "own", Clusters: []harness.Spec{spec}, Body: start}, c)
	}

	c.NoTLS = true
	require.Equal(t, record.Skipped, on(harness.Spec{TLS: true}).Outcome)
	refused := on(harness.Spec{Auth: true})
	require.Equal(t, record.Failed, refused.Outcome, refused)
	require.Contains(t, refused.Failed()[0].Symptom, "it never logged in")

	c.NoTLS = false
	c.NoPasswords = true
	require.Equal(t, record.Passed, on(harness.Spec{TLS: true}).Outcome)
	require.Equal(t, record.Skipped, on(harness.Spec{Auth: true}).Outcome)
}
