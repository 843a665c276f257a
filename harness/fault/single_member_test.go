package fault_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
	"github.com/stormwatch/stormwatch/scenarios"
)

// The only member of a cluster is its own majority. A write that failed on its disk must be neither acknowledged nor applied, since it is
// lost.
func TestSingleMemberCommitsNothingAfterDiskFailure(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, e := range []harness.Engine{virtual.New(t, 1), embedded.Engine{}} {
		t.Run(e.Name(), func(t *testing.T) {
			r := realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
				single := harness.Scenario{
					Name: "single", Clusters: []harness.Spec{{Name: "alpha", Members: 1}},
					Body: func(w *harness.World) {
						w.StartManager()
						alpha := w.Cluster("alpha")
						// While the disk hangs, updates wait in the raft loop, which would commit them if it continued after the failure.
						hang := w.Inject(fault.HangDisk(alpha.Member("m1")))
						w.Sleep(2 * w.Timing().Election)
						fail := w.Inject(fault.FailDisk(alpha.Member("m1")))
						require.True(a, (*cluster.Member)(alpha.Member("m1")).Died())
						fail.Heal()
						hang.Heal()
						w.RequireFresh(alpha)
					},
				}
				return harness.Execute(t.Context(), e, single, scenarios.Reference(), harness.Options{Seed: 1})
			})
			require.Equal(t, record.Passed, r.Outcome, r.String())
		})
	}
}
