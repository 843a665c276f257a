package harness_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

func TestKnownLineOfAnotherCandidateIsIgnored(t *testing.T) {
	hungLeader := harness.Scenario{
		Name: "hung-leader", Clusters: []harness.Spec{{Name: "alpha", Members: 3}},
		Body: func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager(harness.WatchOn(alpha.Leader()))
			w.Inject(fault.HangDisk(alpha.Leader())).RequireRecovery(alpha)
		},
	}
	for line, isKnown := range map[string]bool{"[watching] stale-watch": true, "[election] stale-watch": false} {
		r := harness.Execute(t.Context(), virtual.New(t, 1), hungLeader, counters.Watching(), harness.Options{Seed: 1, Known: line})
		require.Equal(t, record.Failed, r.Outcome, r.Cause)
		require.Equal(t, isKnown, r.Known, line)
	}
}
