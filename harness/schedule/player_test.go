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

// play runs a schedule's steps on a cluster of three members in virtual time, and returns the record. It fails the test if a step was left
// out as impossible.
func play(t *testing.T, steps string) *record.Record {
	t.Helper()
	r := playForResult(t, steps)
	require.Empty(t, schedule.LeftOut(r.Record))
	return r.Record
}

// playForResult is like play, but allows steps that are left out, as in a generated schedule.
func playForResult(t *testing.T, steps string) *harness.Result {
	t.Helper()
	testutil.SkipIfShort(t)
	s, err := schedule.Parse("generated; cluster alpha 3; watch alpha/m3; " + steps)
	require.NoError(t, err)
	c := harness.NewCandidate("plain", harness.Mirror{Follow: counters.Watch}.New, counters.Workload())
	r := harness.Execute(t.Context(), virtual.New(t, 1), s.Scenario("steps"), c, harness.Options{})
	require.NotEqual(t, record.NotJudged, r.Outcome, r)
	return r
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
		// The end of Kill is slow, because the isolated member cannot serve after its restart.
		"0s for 9s Isolate(alpha/m1); 1s for 1s Kill(alpha/m1)",
		// Refuse is slow, because it has to wait until the cluster has a leader again.
		"0s for 4s Isolate(alpha/m1); 0s for 4s Isolate(alpha/m3); 2500ms Refuse(alpha/leader)",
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

func TestKillEndsWhenAnotherFaultStartsItsMember(t *testing.T) {
	for _, test := range []struct{ kill, start string }{
		{"Kill(alpha/m1)", "Restore(alpha)"},
		{"LoseQuorum(alpha)", "RestoreBumped(alpha)"},
		{"Kill(alpha/m1)", "WipeAndRejoin(alpha/m1)"},
	} {
		t.Run(test.kill+" and "+test.start, func(t *testing.T) {
			r := play(t, "0s Backup(alpha); 6s for 60s "+test.kill+"; 10s "+test.start)
			require.Equal(t, faultOf(t, r, test.start).To, faultOf(t, r, test.kill).To)
		})
	}
}

func TestKillOutlastsAChangeOfAnotherCluster(t *testing.T) {
	r := play(t, "cluster beta 1; 0s Backup(beta); 1s for 20s Kill(alpha/m1); 2s Restore(beta)")
	kill := faultOf(t, r, "Kill(alpha/m1)")
	require.GreaterOrEqual(t, kill.To-kill.From, 20*time.Second)
}

func TestRecordShowsANewMemberAsCutOff(t *testing.T) {
	r := play(t, "0s for 10s AddLearner(alpha); 8s for 10s Isolate(alpha/m1)")
	require.Subset(t, faultOf(t, r, "Isolate(alpha/m1)").Scope.Cut, [][2]string{{"m1", "m4"}, {"m4", "m1"}})
}

func TestNewMemberOutsideAPartitionIsNamed(t *testing.T) {
	r := playForResult(t, "0s for 10s AddLearner(alpha); 8s for 10s Partition([alpha/m1], [alpha/m2 alpha/m3])")
	require.Contains(t, r.String(), "not tested: cutting off alpha/m4: it joined during Partition([alpha/m1], [alpha/m2 alpha/m3])")
}

func TestStepWithTooFewMembersForARoleIsLeftOut(t *testing.T) {
	r := playForResult(t, "0s Compact(alpha); 1s for 5s Partition([alpha/follower], [alpha/follower alpha/follower])")
	const want = `not tested: a step was left out: .*alpha/follower fits only m\d and m\d, which the groups already have`
	require.Regexp(t, want, r.String())
}

func TestRestoreIsLeftOutWhileThereIsALearner(t *testing.T) {
	r := playForResult(t, "0s Backup(alpha); 1s for 10s AddLearner(alpha); 8s Restore(alpha); 15s Restore(alpha)")
	require.Contains(t, r.String(), "not tested: a step was left out: Restore(alpha): cluster alpha has a learner")
	require.Len(t, r.Record.Restores, 1)
}
