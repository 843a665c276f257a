package cli

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func mustParseSchedule(t *testing.T, text string) schedule.Schedule {
	t.Helper()
	s, err := schedule.Parse(text)
	require.NoError(t, err)
	return s
}

// recordOfFaults returns the record of a run with these faults, in which m1 leads and the manager watches m2.
func recordOfFaults(faults ...record.Fault) *record.Record {
	run := &record.Run{
		Timing: bound.Production(), Faults: faults, End: time.Hour,
		Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1", "m2", "m3", "m4", "m5"}}},
		Leaders:  []record.Leader{{Cluster: "alpha", Member: "m1"}},
	}
	return &record.Record{Run: run, Watches: []record.Watch{{Cluster: "alpha", Member: "m2", Closed: -1}}}
}

func recordedFault(name, member string, length time.Duration) record.Fault {
	return record.Fault{
		Name: name, Text: name + "(alpha/" + member + ")", On: []string{member}, Scope: record.ScopeOf("alpha", record.Crippled, member),
		From: time.Minute, To: time.Minute + length,
	}
}

func TestPassedFaultCoversItsRoleAndLength(t *testing.T) {
	part := mustParseSchedule(t, "cluster alpha 5; 5s for 5s HangDisk(alpha/m3)")
	hang := func(member string, length time.Duration) record.Fault {
		return recordedFault("HangDisk", member, length)
	}
	var passed passedFaults
	covers := func(faults ...record.Fault) bool { return passed.covers(part, recordOfFaults(faults...)) }
	require.False(t, covers(hang("m3", 0)))

	passed.add(part, recordOfFaults(hang("m3", 5*time.Second)))
	require.True(t, covers(hang("m3", 5*time.Second)))
	require.True(t, covers(hang("m4", time.Second), recordedFault("Kill", "m1", time.Second)), "another follower, and shorter")
	require.False(t, covers(hang("m3", 6*time.Second)), "longer")
	require.False(t, covers(hang("m1", time.Second)), "the leader")
	require.False(t, covers(hang("m3", time.Second), hang("m2", time.Second)), "the watched member too")
	require.False(t, covers(), "the whole run has left the fault out")

	withRival := mustParseSchedule(t, "cluster alpha 5; 1s for 20s Rival(); 5s for 5s HangDisk(alpha/m3)")
	require.False(t, passed.covers(withRival, recordOfFaults(hang("m3", time.Second))))

	slow := func(delay string) schedule.Schedule {
		return mustParseSchedule(t, "5s for 5s SlowDisk(alpha/m3, "+delay+")")
	}
	slowRun := recordOfFaults(recordedFault("SlowDisk", "m3", time.Second))
	passed.add(slow("1s"), slowRun)
	require.True(t, passed.covers(slow("1s"), slowRun))
	require.False(t, passed.covers(slow("2s"), slowRun), "another delay")

	passed.add(part, recordOfFaults(hang("m3", time.Minute)))
	passed.add(part, recordOfFaults(hang("m3", time.Second)))
	require.True(t, covers(hang("m3", 10*time.Minute)), "it has passed beyond its bound")
}

func TestSoakRerunsOnlyFaultsThatHaveNotPassed(t *testing.T) {
	testutil.SkipIfShort(t)
	watching, err := newTestbed(catalogue(), testbedFlags{}, runner.Client{Name: "watching"})
	require.NoError(t, err)
	s := &clientSoak{engine: virtualEngine, testbed: watching}

	// Kill moves the watch to a healthy member, and so hides that the client would never have left by itself.
	drawn := mustParseSchedule(t, "cluster alpha 3; watch alpha/m1; 1s Compact(alpha); "+
		"60s for 20s WithholdEvents(alpha/m1); 61s for 19s Kill(alpha/m1)")
	drawn.Generated = true
	whole := s.execute(t.Context(), 1, drawn)
	require.Equal(t, record.Passed, whole.Outcome, whole)

	for range 2 {
		part, failed := s.failingPart(t.Context(), 1, drawn, whole.Record)
		require.NotNil(t, failed)
		require.Contains(t, part.Line(), "; 5s for 20s WithholdEvents(alpha/m1)")
		require.Contains(t, failed.Again, part.Line())
	}

	// Once the soak believes that the fault has passed, it does not run it, and so does not see the failure.
	parts := drawn.FaultsAlone()
	require.True(t, s.passed.covers(parts[0], whole.Record))
	s.passed.add(parts[1], whole.Record)
	_, failed := s.failingPart(t.Context(), 1, drawn, whole.Record)
	require.Nil(t, failed)
}

func TestSoakWithholdsEventsOnlyIfTheClientCanNotice(t *testing.T) {
	compares := func(harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{CompareInterval: time.Minute}
	}
	for name, c := range map[string]struct {
		manager harness.Candidate
		want    bool
	}{
		"plain":       {harness.Candidate{}, false},
		"one stream":  {harness.Candidate{Streams: 1}, false},
		"two streams": {harness.Candidate{Streams: 2}, true},
		"compares":    {harness.Candidate{Timing: compares}, true},
	} {
		s := clientSoak{testbed: testbed{manager: c.manager}}
		faults := s.space().Faults
		require.Equal(t, c.want, slices.Contains(faults, "WithholdEvents"), name)
		require.Equal(t, c.want, slices.Contains(faults, "SilenceWatch"), name)
		require.Equal(t, c.want, slices.Contains(faults, "DelayWatch"), name)
		require.Contains(t, faults, "HangDisk")
	}
}
