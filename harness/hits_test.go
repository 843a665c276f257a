package harness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/judge/kube/writes"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

func hitOn(name string) managers.Hit {
	parent := &writes.Object{Deed: record.Deed{Name: "shop/" + name, UID: "uid-of-" + name}}
	return managers.Hit{Event: "a fault hit " + name, Steps: "0s Fault(" + name + ")", Parents: []*writes.Object{parent}}
}

func TestHarmIsTracedToTheFaultOnItsParent(t *testing.T) {
	rec := &record.Record{Deeds: []record.Deed{
		{Done: 1, Did: record.Created, Foreign: true, Name: "shop/job-2", UID: "uid-of-job-2"},
		{Done: 2, Did: record.Created, Foreign: true, Name: "shop/job-3", UID: "uid-of-job-3"},
		{Done: 3, Did: record.Created, Name: "shop/pod", UID: "pod", Owner: "uid-of-job-2"},
	}}
	for _, c := range []struct {
		at                  time.Duration
		checkOutput, parent string
	}{
		{at: 3, parent: "job-2"},
		{at: 2},
		{checkOutput: "job-12 has two buckets, and so has job-1", parent: "job-12"},
		{checkOutput: "two buckets are tagged uid-of-job-2", parent: "job-2"},
		{checkOutput: "job-13 has two buckets"},
	} {
		v := record.Verdict{Oracle: "end state", Outcome: record.Failed, At: c.at, Symptom: "Harm."}
		if c.checkOutput != "" {
			v.Rule = rule.Check
		}
		r := &Result{Outcome: record.Failed, Verdicts: []record.Verdict{v}, Record: rec}
		hits := []managers.Hit{hitOn("job-1"), hitOn("job-12"), hitOn("job-2")}
		hitReport{hits: hits, inScenario: true, checkOutput: c.checkOutput}.apply(r)
		if c.parent != "" {
			v.Evidence, v.Symptom = "after a fault hit "+c.parent+", ", "After a fault hit "+c.parent+":\nHarm."
			v.Trial = "cluster alpha 1; 0s Fault(" + c.parent + ")"
		}
		require.Equal(t, v, r.Verdicts[0])
	}
}

func TestFaultsThatHitNothingAreNoPass(t *testing.T) {
	passed := func(hits ...managers.Hit) *Result {
		r := &Result{Outcome: record.Passed, Verdicts: []record.Verdict{{Oracle: "one owner", Outcome: record.Passed}}}
		hitReport{hits: hits, inScenario: true}.apply(r)
		return r
	}
	miss := managers.Hit{Fault: "DelayCache", Untested: "no event came"}
	require.Equal(t, record.NotAsked, passed(miss).Outcome)
	require.Contains(t, passed(miss, hitOn("a")).String(),
		"passed\n  1 fault hit the controller\n  tested nothing: DelayCache: no event came")
}

func TestUntestedCleanupIsNotChecked(t *testing.T) {
	skips := func(finalizers string, h hitReport) (findings []string) {
		rec := &record.Record{Deeds: []record.Deed{
			{At: 1, Did: record.Created, Foreign: true, Name: "shop/a", UID: "a"},
			{At: 2, Did: record.Changed, Name: "shop/a", UID: "a", Finalizers: finalizers},
		}}
		rec.Replica = true
		r := &Result{Outcome: record.Passed, Verdicts: []record.Verdict{{Oracle: "one owner", Outcome: record.Passed}}, Record: rec}
		h.apply(r)
		for _, v := range r.NotAsked() {
			findings = append(findings, v.Finding)
		}
		return findings
	}
	cleanup := []managers.Hit{{RefusedCleanup: true}}

	require.Equal(t, []string{"failed cleanup", "leftovers"}, skips("shop/grant", hitReport{}))
	require.Equal(t, []string{"failed cleanup"}, skips("shop/grant", hitReport{hits: []managers.Hit{hitOn("a")}, hasCheck: true}))
	require.Equal(t, []string{"leftovers"}, skips("shop/grant", hitReport{hits: cleanup}))
	require.Empty(t, skips("shop/grant", hitReport{hits: cleanup, hasCheck: true}))
	require.Empty(t, skips("orphan", hitReport{}))
}
