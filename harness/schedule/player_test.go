package schedule_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// play runs steps on a cluster of three members in virtual time. Every step must be possible.
func play(t *testing.T, steps string) *record.Record {
	t.Helper()
	testutil.SkipIfShort(t)
	s, err := schedule.Parse("cluster alpha 3; watch alpha/m3; " + steps)
	require.NoError(t, err)
	c := harness.NewCandidate("plain", harness.Mirror{Follow: counters.Watch}.New, counters.Workload())
	r := harness.Execute(t.Context(), virtual.New(t, 1), s.Scenario("steps"), c, harness.Options{})
	require.NotEqual(t, record.NotJudged, r.Outcome, r)
	require.Empty(t, schedule.LeftOut(r.Record))
	return r.Record
}

func faultOf(t *testing.T, r *record.Record, text string) record.Fault {
	t.Helper()
	i := slices.IndexFunc(r.Faults, func(f record.Fault) bool { return f.Text == text })
	require.GreaterOrEqual(t, i, 0, text)
	return r.Faults[i]
}

func TestSlowStepDoesNotDelayOthers(t *testing.T) {
	for _, slow := range []string{
		"2s Defragment(alpha/m1, 8s)",
		"0s for 9s Isolate(alpha/m1); 1s for 1s Kill(alpha/m1)",                                 // it cannot serve after its restart
		"0s for 4s Isolate(alpha/m1); 0s for 4s Isolate(alpha/m3); 2500ms Refuse(alpha/leader)", // it waits for a leader
	} {
		t.Run(slow, func(t *testing.T) {
			r := play(t, "1s for 3s Blackhole(alpha/m2); "+slow+"; 3s for 2s DelayClients(alpha/m2, 1ms); until 10s")
			for text, want := range map[string]string{"Blackhole(alpha/m2)": "1s to 4s", "DelayClients(alpha/m2, 1ms)": "3s to 5s"} {
				f := faultOf(t, r, text)
				require.Equal(t, want, fmt.Sprint(f.From-r.ManagerReady, " to ", f.To-r.ManagerReady), text)
			}
		})
	}
}

func TestMemberIsKilledWhileAnotherStarts(t *testing.T) {
	r := play(t, "0s for 9s Isolate(alpha/m1); 1s for 1s Kill(alpha/m1); 3s for 1s Kill(alpha/m2)")
	require.Equal(t, 3*time.Second, faultOf(t, r, "Kill(alpha/m2)").From-r.ManagerReady)
}

func TestFaultWaitsForChangeOfMembers(t *testing.T) {
	r := play(t, "0s AddMember(alpha); 0s Refuse(alpha/m4)")
	require.GreaterOrEqual(t, faultOf(t, r, "Refuse(alpha/m4)").From, faultOf(t, r, "AddMember(alpha)").To)
	require.True(t, slices.ContainsFunc(r.Notes, func(n record.Note) bool {
		return strings.HasSuffix(n.Text, "late: it had to wait for AddMember(alpha)")
	}))
}
