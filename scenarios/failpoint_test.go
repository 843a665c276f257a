package scenarios_test

import (
	"testing"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/assert"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/scenarios"
)

// docs/failpoints.md shows this test.
func TestFailpointDeposesTheLeader(t *testing.T) {
	body := func(w *harness.World) {
		alpha := w.Cluster("alpha")
		leader := alpha.Leader()
		w.StartManager(harness.WatchOn(leader))

		path := "stormwatch/alpha/" + leader.Name() + "/wal-save"
		assert.NoError(t, failpoint.Enable(path, `return("hang")`))
		defer failpoint.Disable(path)
		assert.NoError(t, w.FollowOutside()) // records the fault

		w.Sleep(w.Bounds().Failover())
		assert.NotEqual(t, leader.Name(), alpha.Leader().Name())
		w.RequireFresh(alpha)
	}
	s := harness.Scenario{Name: "failpoint", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: body}
	harness.Run(t, virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1})
}
