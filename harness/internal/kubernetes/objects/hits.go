package objects

import (
	"fmt"
	"path"
	"regexp"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// A controller starts too slowly to give each fault a run of its own, as trials do. Instead, the faults on its writes, parents and cache
// share one run, and each affects a different parent object. The parent then identifies the fault that caused a failure.

// hitReport lists the faults that a run has injected into a controller's writes, parents and cache.
type hitReport struct {
	*audit.Hits
	// inScenario is true if the run is a built-in scenario, and false if it is a user's schedule.
	inScenario bool
}

// TraceHits returns verdicts with the causing fault added to each failure of the end-state check, and with notes on how many faults the
// scenario injected. If the run passed although no fault found a target, untested gives the reason.
func TraceHits(r *record.Record, outcome record.Outcome, verdicts []record.Verdict) (traced []record.Verdict, untested string) {
	h := hitReport{r.Kubernetes.Hits, r.Scenario.SkipUntested}
	verdicts = slices.Concat(verdicts, h.cleanupSkips(r))
	if len(h.List) == 0 {
		return verdicts, ""
	}
	hits := slices.DeleteFunc(slices.Clone(h.List), func(hit audit.Hit) bool { return hit.Untested != "" })
	for i := range verdicts {
		v := &verdicts[i]
		if v.Outcome != record.Failed || v.Check != rule.EndState || v.Trigger == rule.NoFault {
			continue
		}
		if hit, ok := h.causeOf(*v, r); ok {
			if v.Evidence = fmt.Sprintf("after %s, %s", hit.Event, v.Evidence); v.Symptom != "" {
				v.Symptom = "After " + hit.Event + ":\n" + v.Symptom
			}
			if h.inScenario {
				v.Trial = "cluster alpha 1; " + hit.Steps
			}
		}
	}
	if !h.inScenario {
		return verdicts, ""
	}
	if len(hits) == 0 && outcome == record.Passed {
		return verdicts, h.List[0].Untested
	}
	for _, note := range h.notes(len(hits)) {
		verdicts = append(verdicts, runstate.NewNote(note))
	}
	return verdicts, ""
}

func (h hitReport) notes(hits int) []string {
	notes := []string{format.Plural(hits, "fault", "faults") + " hit the controller"}
	if h.Omitted > 0 {
		notes[0] += fmt.Sprintf(", and there was no time for %d more; another --seed may choose others", h.Omitted)
	}
	for _, hit := range h.List {
		if hit.Untested != "" {
			notes = append(notes, fmt.Sprintf("tested nothing: %s: %s", hit.Fault, hit.Untested))
		}
	}
	return notes
}

// causeOf returns the fault that affected the parent object which failure v is about. If several did, it returns the last one before the
// failure, or else the first.
func (h hitReport) causeOf(v record.Verdict, r *record.Record) (cause audit.Hit, ok bool) {
	history := HistoryOf(r)
	parent := history.RootAt(v.At) // a violation has the time of a write to the damaged object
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

// hitsOn returns the faults that affected a parent. It returns none if parent is nil.
func (h hitReport) hitsOn(parent *Object) []audit.Hit {
	isParent := func(uid string) bool { return parent != nil && uid == parent.UID }
	return slices.DeleteFunc(slices.Clone(h.List), func(hit audit.Hit) bool { return !slices.ContainsFunc(hit.Parents, isParent) })
}

// firstNamedParent returns the parent whose name or UID appears first in the output of the user's check. It returns nil if the output also
// names a parent that no fault affected, since the check then seems to list healthy parents too.
func (h hitReport) firstNamedParent(parents []*Object) (parent *Object) {
	first := len(h.CheckOutput)
	for _, o := range parents {
		names := regexp.QuoteMeta(path.Base(o.Name)) + "|" + regexp.QuoteMeta(o.UID)
		at := regexp.MustCompile(`\b(` + names + `)\b`).FindStringIndex(h.CheckOutput)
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
