package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/reload"
)

// nameReload adds the reload at which a failure began, if there is one, to its verdict.
func (f *failure) nameReload(v *record.Verdict) {
	e, ok := f.lastReload()
	if !ok || !f.beganAt(e) {
		return
	}

	sentence := fmt.Sprintf("This began after %s.", e)
	if v.Symptom != "" {
		first, rest, _ := strings.Cut(v.Symptom, "\n") // summaries show only the first line
		v.Symptom = joinLines(first+" "+sentence, rest)
	}
	if v.Diagnosis == "" { // a test then prints only the evidence
		v.Evidence = joinLines(v.Evidence, sentence)
	}
}

// lastReload returns the last reload before the failure, unless the client had been closed since.
func (f *failure) lastReload() (reload.Event, bool) {
	if 0 <= f.ManagerClose && f.ManagerClose < f.v.At {
		return reload.Event{}, false
	}

	for _, e := range slices.Backward(f.Reloads) {
		// In virtual time, the next reload may come at the instant when a leftover is recorded.
		if e.At < f.v.At || e.At == f.v.At && !f.hasRule(rule.LeftInCluster) {
			return e, true
		}
	}
	return reload.Event{}, false
}

// beganAt reports whether the failure came soon after a reload, and no fault explains it as well.
func (f *failure) beganAt(e reload.Event) bool {
	if f.v.Oracle == run.Apply.String() {
		return true
	}
	if f.hasRule(rule.LeftInCluster) {
		return slices.ContainsFunc(e.Changes, func(c reload.Change) bool { return c.Kind == reload.Remove })
	}

	soon := 2 * f.Bounds().Failover() // a limit only starts once the control client is back
	calmFrom := e.At - soon
	if e.Affects(f.v.Cluster) { // it ends the faults that made it necessary
		calmFrom = e.At + f.Bounds().Election()
	}
	disturbed := slices.ContainsFunc(f.FaultsOn(f.v.Cluster), func(fault record.Fault) bool {
		return fault.From <= f.v.At && (fault.From > e.At || fault.To < 0 || fault.To > calmFrom)
	})

	if !f.stale() { // a key or a lock outlives its client
		soon += f.Timing.LeaseTTL
	}
	return !disturbed && f.v.At <= e.At+soon
}
