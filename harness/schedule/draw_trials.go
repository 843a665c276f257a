package schedule

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
)

// isTrial reports whether a seed gives a trial, a short run with a single fault. That holds for every 25th seed, but never for a round
// number, with which a range of seeds tends to begin.
func isTrial(seed uint64) bool { return seed%25 == 24 }

// trialFault describes a fault that can be judged only in a trial. when is "startup" or "running". method is the gRPC method that the fault
// hits, if it needs one.
type trialFault struct{ name, when, method string }

var trialFaults = []trialFault{
	{"ChangeAfterRead", "startup", "Range"},
	{"ChangeAfterReadBusy", "startup", "Range"},
	{"RefuseConnections", "startup", ""},
	{"HoldWrite", "running", "Put"},
	{"HoldWrite", "running", "CompareAndPut"},
}

// drawTrial makes the schedule a trial. It returns false if the space allows none of trialFaults.
func (d *drawer) drawTrial() bool {
	allowed := slices.DeleteFunc(slices.Clone(trialFaults), func(f trialFault) bool { return !d.space.hasFault(f.name) })
	if len(allowed) == 0 {
		return false
	}
	names := d.space.FixedClusters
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
	d.s.Trial, d.s.Steps = f.when, []Step{{Action: Inject{Fault: mustParseFault(f.name, words...)}}}
	d.s.About = []string{"Drawn. A trial."}
	return true
}
