package runner

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestBaselineIsJudgedWithoutChosenSettings(t *testing.T) {
	testutil.SkipIfShort(t)
	watch := func(ctx context.Context, client *clientv3.Client) error {
		for range client.Watch(ctx, "/limit") {
		}
		return nil
	}
	catalogue := Catalogue{Candidate: func(Client) (harness.Candidate, error) {
		return harness.NewClient("mine", watch, harness.Keys(map[string]string{"/limit": "17"})), nil
	}}
	halfOpen := ScenarioRef{Name: "schedule", Schedule: "cluster alpha 1; 5s for 60s HalfOpen(alpha/m1)"}
	spec := Spec{Scenario: halfOpen, Engine: Engine{Kind: Virtual}, Seed: 1}

	r := spec.execute(t, catalogue, t.TempDir(), nil, nil)
	require.Equal(t, record.NotJudged, r.Outcome, r.String())

	t.Setenv(otherBuildEnv, "false")
	r = spec.execute(t, catalogue, t.TempDir(), nil, nil)
	require.Equal(t, record.Passed, r.Outcome, r.String())
}
