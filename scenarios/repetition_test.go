package scenarios_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// spawningManager is a manager that starts a goroutine in each call of Apply. The goroutine of the nth call runs for lifetime(n), or until
// the manager is closed.
type spawningManager struct {
	harness.Manager
	lifetime func(n int) time.Duration
	applies  int
	closed   chan struct{}
}

func (m *spawningManager) Apply(ctx context.Context, targets []harness.Target) error {
	m.applies++
	expired := time.After(m.lifetime(m.applies))
	go func() {
		select {
		case <-expired:
		case <-m.closed:
		}
	}()
	return m.Manager.Apply(ctx, targets)
}

func (m *spawningManager) Close() error {
	close(m.closed)
	return m.Manager.Close()
}

func TestOnlyLastingGrowthIsALeak(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	s := harness.Scenario{Name: "rounds", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.StartManager()
		w.CheckGrowth(func() { w.Manage(w.Clusters()...) })
	}}
	untilCloseIf := func(lasts bool) time.Duration {
		if lasts {
			return time.Hour
		}
		return 0
	}

	for _, test := range []struct {
		name     string
		lifetime func(n int) time.Duration
		failed   []string
	}{
		{
			"fails if every third reload leaves a goroutine behind",
			func(n int) time.Duration { return untilCloseIf(n%3 == 0) },
			[]string{"leaks"},
		},
		{"passes if the goroutines stop growing after 20 reloads", func(n int) time.Duration { return untilCloseIf(n <= 20) }, nil},
		{"passes if each reload's goroutine ends a minute later", func(int) time.Duration { return time.Minute }, nil},
	} {
		c := flawed.Naive()
		c.New = func(setup harness.Setup) (harness.Manager, error) {
			m, err := flawed.Naive().New(setup)
			return &spawningManager{Manager: m, lifetime: test.lifetime, closed: make(chan struct{})}, err
		}

		r := execute(t, s, c)
		requireJudged(t, r)
		require.Equal(t, test.failed, r.FailedChecks(), "%s: %s", test.name, r)
	}
}

func TestUndeclaredBackoffGetsDefaultCap(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	s := scenarioByName(t, "long-outages")
	c := flawed.Naive()
	r := execute(t, s, c)
	require.Equal(t, record.Failed, r.Outcome, r.String())
	require.Equal(t, "long-backoff", r.Failed()[0].Diagnosis)

	c.Within = harness.Limits{Of: map[string]time.Duration{"Reset": 5 * time.Second}}
	r = execute(t, s, c)
	requireCaught(t, r, c)
	require.Contains(t, r.Failed()[0].Symptom, "the failover bound is 5 s")

	// The explanation of the diagnosis long-backoff advises this user limit for a client that keeps gRPC's backoff.
	c.Within = harness.Limits{Of: map[string]time.Duration{"Reset": 150 * time.Second}}
	r = execute(t, s, c)
	require.NotContains(t, r.FailedChecks(), "freshness", r.String())
}

func TestLongBackoffFailsOnlyTheUsersOwnSettings(t *testing.T) {
	if testutil.Delegated(t) {
		return
	}
	c := defaultClient()
	r := execute(t, scenarioByName(t, "long-outages"), c)
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.Contains(t, r.String(), "not tested: your service's settings")

	c.Client = clientv3Defaults
	require.Contains(t, execute(t, scenarioByName(t, "long-outages"), c).String(), "long-backoff")
}

// defaultClient returns a manager that watches one key through the clientv3 client that the harness builds, which has gRPC's default
// backoff.
func defaultClient() harness.Candidate {
	watch := func(ctx context.Context, client *clientv3.Client) error {
		for range client.Watch(ctx, "/key") {
		}
		return nil
	}
	return harness.NewClient("mine", watch, harness.Keys(map[string]string{"/key": "value"}))
}
