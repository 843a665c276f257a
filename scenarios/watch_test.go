package scenarios_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestRecreateScenarioSkipsWithoutRecreatedKeys(t *testing.T) {
	testutil.Long(t)
	staying := services.Workload()
	programs := staying.Programs
	staying.Programs = func() []harness.Program { return programs()[:2] }
	c := scenarios.Reference()
	c.Workloads = []*harness.Workload{staying}
	s := scenarioByName(t, "written-again-while-away")
	r := harness.Execute(t.Context(), virtual.New(t, 1), s, c, options(1, s, c, ""))
	require.Equal(t, record.NotAsked, r.Outcome, r.String())
}
