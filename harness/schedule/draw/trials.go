package draw

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// isTrial is true for every 25th seed, but not for the round numbers with which soaks begin.
func isTrial(seed uint64) bool { return seed%25 == 24 }

// trialFault is a fault that only a trial can judge, when it begins, and a method that many managers use, if it takes one.
type trialFault struct{ name, when, method string }

var trialFaults = []trialFault{
	{"ChangeAfterRead", "startup", "Range"},
	{"ChangeAfterReadBusy", "startup", "Range"},
	{"RefuseConnections", "startup", ""},
	{"HoldWrite", "running", "Put"},
	{"HoldWrite", "running", "CompareAndPut"},
}

// drawTrial makes the schedule a trial, and reports whether the space has one.
func (d *drawer) drawTrial() bool {
	allowed := slices.DeleteFunc(slices.Clone(trialFaults), func(f trialFault) bool { return !d.space.hasFault(f.name) })
	if len(allowed) == 0 {
		return false
	}
	names := d.space.Told
	if len(names) == 0 {
		names = clusterNames[:1]
	}
	for _, name := range names {
		d.s.Clusters = append(d.s.Clusters, harness.Spec{Name: name, Members: 1})
	}
	d.drawWorkload()
	f := pick(d, allowed)
	words := []string{pick(d, names), "1"}
	if f.method != "" {
		words = append(words, f.method)
	}
	d.s.Trial, d.s.Steps = f.when, []schedule.Step{{Action: schedule.Inject{Fault: mustParseFault(f.name, words...)}}}
	d.s.About = []string{"Drawn. A trial."}
	return true
}
