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
	for _, name := range []string{"job-1", "job-12", "job-13"} {
		parent := record.Deed{At: 4, Did: record.Created, Foreign: true, Name: "shop/" + name, UID: "uid-of-" + name}
		status := record.Deed{At: 5, Did: record.Changed, Name: parent.Name, UID: parent.UID}
		rec.Deeds = append(rec.Deeds, parent, status)
	}
	for _, c := range []struct {
		at                  time.Duration
		checkOutput, parent string
	}{
		{at: 3, parent: "job-2"},
		{at: 2},
		{checkOutput: "job-12 has two buckets, and so has job-1", parent: "job-12"},
		{checkOutput: "two buckets are tagged uid-of-job-2", parent: "job-2"},
		{checkOutput: "job-13 has two buckets"},
		{checkOutput: "ok: job-1 job-13; wrong: job-2"},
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
	skips := func(finalizers string, hasCheck bool, refused ...int) (findings []string) {
		rec := &record.Record{Deeds: []record.Deed{
			{At: 1, Did: record.Created, Foreign: true, Name: "shop/a", UID: "a"},
			{At: 2, Did: record.Deleted, Foreign: true, Name: "shop/a", UID: "a", Finalizers: finalizers},
			{At: 3, Did: record.Deleted, Resource: "roles", Name: "reader"},
			{At: 4, Did: record.Deleted, Resource: "roles", Name: "writer"},
		}}
		rec.Replica = true

		h := hitReport{hits: []managers.Hit{hitOn("a")}, inScenario: true, hasCheck: hasCheck}
		for _, nth := range refused {
			kind := writes.Kind{Verb: writes.Delete, Resource: "roles", After: writes.Deleted, Nth: nth}
			h.hits = append(h.hits, managers.Hit{RefusedCleanup: kind})
		}
		for _, v := range h.cleanupSkips(rec) {
			findings = append(findings, v.Finding)
		}
		return findings
	}

	require.Equal(t, []string{"cleanup", "leftovers"}, skips("shop/grant", false))
	require.Equal(t, []string{"cleanup"}, skips("shop/grant", true))
	require.Equal(t, []string{"part of a cleanup"}, skips("shop/grant", true, 1))
	require.Equal(t, []string{"leftovers"}, skips("shop/grant", false, 1, 2))
	require.Empty(t, skips("shop/grant", true, 1, 2))
	require.Empty(t, skips("orphan", false))
}
