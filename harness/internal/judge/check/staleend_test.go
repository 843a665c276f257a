package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// The manager is closed at 50 s. A row's want is a part of the expected "not tested" note, or empty if there must be no note.
func TestExcusedStaleEndIsNotTested(t *testing.T) {
	lateFault := fault("alpha", "Kill", 46, never, record.FailoverBound{Recovery: at(10)})
	for name, c := range map[string]struct {
		history *record.Record
		want    string
	}{
		"adds a note if the view is stale at the end during an outage": {
			run(noReads("alpha", 15, 60), commit("alpha", 20, "t", "1")),
			"whether the view of alpha recovers: it was 30s old at the end, which was excused " +
				"(the control client's reads failed or took longer than the request timeout)",
		},
		"adds a note if the view is stale at the end within the failover bound": {
			run(lateFault, commit("alpha", 47, "t", "1")), "it was 3s old at the end",
		},
		"adds a note if the view is stale at the end within the startup time": {
			run(commit("alpha", 20, "t", "1"), tenures("alpha", 47, never)), "has just been given the cluster",
		},
		"adds no note if one fault was active for the whole tenure": {
			run(lateFault, commit("alpha", 20, "t", "1"), tenures("alpha", 47, never)), "",
		},
		"adds no note if the view has caught up before the end": {
			run(noReads("alpha", 15, 40), seen("alpha", 16, 20, "t", "1")), "",
		},
		"adds no note if the view is within the steady-state limit at the end": {run(lateFault, commit("alpha", 49, "t", "1")), ""},
		"adds no note if the stale view fails the check":                       {run(commit("alpha", 47, "t", "1")), ""},
		"adds no note if the cluster was removed before the end": {
			run(noReads("alpha", 15, 60), commit("alpha", 20, "t", "1"), tenures("alpha", 0, 40)), "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			untested := slices.DeleteFunc(Judge(c.history), func(v record.Verdict) bool { return v.Rule != rule.Untested })
			if c.want == "" {
				require.Empty(t, untested)
				return
			}
			require.Len(t, untested, 1)
			require.Contains(t, untested[0].Evidence, c.want)
		})
	}
}
