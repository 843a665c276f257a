package objects

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func hitOn(name string) audit.Hit {
	return audit.Hit{Event: "a fault hit " + name, Steps: "0s Fault(" + name + ")", Parents: []string{"uid-of-" + name}}
}

func TestHarmIsTracedToTheFaultOnItsParent(t *testing.T) {
	rec := &record.Record{Run: &record.Run{}}
	rec.Kubernetes.Writes = []audit.Write{
		{Done: 1, Did: audit.Created, Foreign: true, Name: "shop/job-2", UID: "uid-of-job-2"},
		{Done: 2, Did: audit.Created, Foreign: true, Name: "shop/job-3", UID: "uid-of-job-3"},
		{Done: 3, Did: audit.Created, Name: "shop/pod", UID: "pod", Owner: "uid-of-job-2"},
	}
	for _, name := range []string{"job-1", "job-12", "job-13"} {
		parent := audit.Write{At: 4, Did: audit.Created, Foreign: true, Name: "shop/" + name, UID: "uid-of-" + name}
		status := audit.Write{At: 5, Did: audit.Changed, Name: parent.Name, UID: parent.UID}
		rec.Kubernetes.Writes = append(rec.Kubernetes.Writes, parent, status)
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
		v := record.Verdict{Check: "end state", Outcome: record.Failed, At: c.at, Symptom: "Harm."}
		if c.checkOutput != "" {
			v.Rule = rule.Check
		}
		hits := []audit.Hit{hitOn("job-1"), hitOn("job-12"), hitOn("job-2")}
		rec.Scenario.SkipUntested = true
		rec.Kubernetes.Hits = &audit.Hits{List: hits, CheckOutput: c.checkOutput}
		traced, _ := TraceHits(rec, record.Failed, []record.Verdict{v})
		if c.parent != "" {
			v.Evidence, v.Symptom = "after a fault hit "+c.parent+", ", "After a fault hit "+c.parent+":\nHarm."
			v.Trial = "cluster alpha 1; 0s Fault(" + c.parent + ")"
		}
		require.Equal(t, v, traced[0])
	}
}

func TestFaultsThatHitNothingAreNoPass(t *testing.T) {
	passed := func(hits ...audit.Hit) ([]record.Verdict, string) {
		r := record.Empty()
		r.Scenario.SkipUntested = true
		r.Kubernetes.Hits = &audit.Hits{List: hits}
		return TraceHits(r, record.Passed, nil)
	}
	miss := audit.Hit{Fault: "DelayCache", Untested: "no event came"}
	_, untested := passed(miss)
	require.Equal(t, miss.Untested, untested)

	notes, untested := passed(miss, hitOn("a"))
	require.Empty(t, untested)
	want := []record.Verdict{runstate.NewNote("1 fault hit the controller"), runstate.NewNote("tested nothing: DelayCache: no event came")}
	require.Equal(t, want, notes)
}

func TestUntestedCleanupIsNotChecked(t *testing.T) {
	skips := func(finalizers string, hasCheck bool, refused ...int) (findings []string) {
		rec := &record.Record{}
		rec.Kubernetes.Writes = []audit.Write{
			{At: 1, Did: audit.Created, Foreign: true, Name: "shop/a", UID: "a"},
			{At: 2, Did: audit.Deleted, Foreign: true, Name: "shop/a", UID: "a", Finalizers: finalizers},
			{At: 3, Did: audit.Deleted, Resource: "roles", Name: "reader"},
			{At: 4, Did: audit.Deleted, Resource: "roles", Name: "writer"},
		}

		h := hitReport{&audit.Hits{List: []audit.Hit{hitOn("a")}, HasCheck: hasCheck}, true}
		for _, nth := range refused {
			kind := WriteKind{Verb: Delete, Resource: "roles", After: Deleted, Nth: nth}
			h.List = append(h.List, audit.Hit{RefusedCleanup: kind.String()})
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
