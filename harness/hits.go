package harness

import (
	"fmt"
	"path"
	"regexp"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/judge/kube/writes"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// A controller starts too slowly for trials. So the faults on its writes, parents and cache share a run, and each hits another parent.

// hitReport is what those faults have done in a run.
type hitReport struct {
	hits []managers.Hit
	// omitted counts the targets that the faults had no time for.
	omitted int
	// inScenario means that the run is a built-in scenario, and no schedule.
	inScenario bool
	// checkOutput is how the user's check has last failed.
	checkOutput string
	hasCheck    bool
}

// noteHits keeps what the faults have done once the scenario's body is over.
func (w *World) noteHits() {
	w.hits = hitReport{hits: w.managers.Hits(), inScenario: w.scenario.SkipUntested, hasCheck: w.candidate.hasCheck()}
	counted := map[string]bool{}
	for _, h := range w.hits.hits {
		if !counted[h.Fault] && w.hits.inScenario {
			counted[h.Fault], w.hits.omitted = true, w.hits.omitted+len(w.managers.UntriedTargets(h.Fault))
		}
	}
}

// apply traces each harm in a result to its fault, and says what the faults of a scenario have covered.
func (h hitReport) apply(r *Result) {
	if len(r.Verdicts) == 0 {
		return
	}
	r.Verdicts = append(r.Verdicts, h.cleanupSkips(r.Record)...)
	if len(h.hits) == 0 {
		return
	}
	hits := slices.DeleteFunc(slices.Clone(h.hits), func(hit managers.Hit) bool { return hit.Untested != "" })
	for i := range r.Verdicts {
		v := &r.Verdicts[i]
		if v.Outcome != record.Failed || v.Oracle != (oracle.EndState{}).Name() || v.Trigger == rule.NoFault {
			continue
		}
		if hit, ok := h.causeOf(*v, r.Record); ok {
			if v.Evidence = fmt.Sprintf("after %s, %s", hit.Event, v.Evidence); v.Symptom != "" {
				v.Symptom = "After " + hit.Event + ":\n" + v.Symptom
			}
			if h.inScenario {
				v.Trial = "cluster alpha 1; " + hit.Steps
			}
		}
	}
	if !h.inScenario {
		return
	}
	if len(hits) == 0 && r.Outcome == record.Passed {
		r.Outcome, r.Cause = record.NotAsked, h.hits[0].Untested
		return
	}
	for _, note := range h.notes(len(hits)) {
		r.addNote(note)
	}
}

func (h hitReport) notes(hits int) []string {
	notes := []string{format.Plural(hits, "fault", "faults") + " hit the controller"}
	if h.omitted > 0 {
		notes[0] += fmt.Sprintf(", and there was no time for %d more; another --seed may choose others", h.omitted)
	}
	for _, hit := range h.hits {
		if hit.Untested != "" {
			notes = append(notes, fmt.Sprintf("tested nothing: %s: %s", hit.Fault, hit.Untested))
		}
	}
	return notes
}

// causeOf returns the hit on the parent that a failure is about. Of several on that parent, it returns the last one before the failure.
func (h hitReport) causeOf(v record.Verdict, r *record.Record) (cause managers.Hit, ok bool) {
	history := writes.Of(r)
	parent := history.RootAt(v.At) // harm is dated by a write to its object
	if v.Rule == rule.Check {
		parent = h.firstNamedParent(history.Parents())
	}
	for _, hit := range h.hitsOn(parent) {
		if !ok || hit.At <= v.At {
			cause, ok = hit, true
		}
	}
	return cause, ok
}

// hitsOn returns the hits that may have harmed a parent, which may be nil.
func (h hitReport) hitsOn(parent *writes.Object) []managers.Hit {
	isParent := func(o *writes.Object) bool { return parent != nil && o.UID == parent.UID }
	return slices.DeleteFunc(slices.Clone(h.hits), func(hit managers.Hit) bool { return !slices.ContainsFunc(hit.Parents, isParent) })
}

// firstNamedParent returns the first of some parents whose name or UID the user's check has printed. It returns nil if the check has also
// printed one that no fault has hit, since it then seems to list healthy parents too.
func (h hitReport) firstNamedParent(parents []*writes.Object) (parent *writes.Object) {
	first := len(h.checkOutput)
	for _, o := range parents {
		names := regexp.QuoteMeta(path.Base(o.Name)) + "|" + regexp.QuoteMeta(o.UID)
		at := regexp.MustCompile(`\b(` + names + `)\b`).FindStringIndex(h.checkOutput)
		switch {
		case at == nil || o.UID == "":
		case len(h.hitsOn(o)) == 0:
			return nil
		case at[0] < first:
			parent, first = o, at[0]
		}
	}
	return parent
}
