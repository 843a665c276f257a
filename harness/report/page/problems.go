package page

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
)

// problem is a bug of a client.
type problem struct {
	rank.Description
	Name  string `json:"name,omitempty"` // of its diagnosis; empty if it has none
	Seen  string `json:"-"`              // its runs, if there are several to choose from
	Trial string `json:"-"`              // the schedule of the trial that has shown it, if any
	Again string `json:"-"`              // the command that repeats it, if there are several runs
	// Status is one of [rank.Statuses]. It is empty if all problems are new, and there is no old build.
	Status string `json:"status,omitempty"`
	// Remedies follow the fix.
	Remedies []remedy `json:"remedies,omitempty"`
	// Story follows the symptom of a job, and Details follow the story.
	Story   []record.StoryLine `json:"story,omitempty"`
	Details string             `json:"details,omitempty"`

	worst report.Run
}

// withoutShrunk leaves out the runs that only repeat another with a shorter schedule.
func withoutShrunk(runs []report.Run) []report.Run {
	originals := slices.DeleteFunc(slices.Clone(runs), func(r report.Run) bool { return r.Inevitable != nil })
	if !slices.ContainsFunc(originals, needsAttention) {
		return runs
	}
	return originals
}

// problemsOf returns the problems of some runs, the new ones first. It returns none if they would only repeat the verdicts of a single run.
func problemsOf(runs ...report.Run) []problem {
	list := []problem{}
	all := rank.Problems(runs, failures)
	hasStatuses := slices.ContainsFunc(all, func(p *rank.Problem[report.Run]) bool { return p.IsKnown() || p.Verdict.Baseline != "" })
	someDescribed := slices.ContainsFunc(all, func(p *rank.Problem[report.Run]) bool { return p.Verdict.Diagnosis != "" || p.Worst.Job })
	if len(runs) == 1 && !hasStatuses && !someDescribed {
		return list
	}
	severalManagers := slices.ContainsFunc(runs, func(r report.Run) bool { return r.Manager != runs[0].Manager })
	differInSeeds := slices.ContainsFunc(runs, func(r report.Run) bool { return r.Seed != runs[0].Seed })
	severalScenarios := slices.ContainsFunc(runs, func(r report.Run) bool { return r.Scenario != runs[0].Scenario })
	runName := func(r report.Run) string {
		switch {
		case severalManagers:
			return r.Scenario + " with " + r.Manager
		case differInSeeds && !severalScenarios:
			return fmt.Sprint("seed ", r.Seed)
		}
		return r.Scenario
	}

	for _, p := range all {
		p.Verdict.Evidence = rank.Headline(p.Verdict.Evidence) // the run's verdicts have the rest
		one := problem{Description: rank.Describe(p.Verdict), Name: p.Verdict.Diagnosis, Trial: p.Verdict.Trial, worst: p.Worst}
		if len(p.Verdict.Story) > 0 {
			one.Title = "The" + strings.TrimPrefix(one.Title, "the")
			one.Symptom, one.Details, _ = strings.Cut(p.Verdict.Symptom, "\n")
			one.Story = p.Verdict.Story
		}
		if d, ok := diagnosis.For(p.Verdict); ok {
			one.Fix = d.Fix // without the command that explains it
			one.Remedies = remediesOf(p, runName)
		}
		if len(runs) > 1 {
			one.Seen = rank.Names(append([]report.Run{p.Worst}, p.Runs...), runName)
			one.Again = cmp.Or(p.Verdict.Again, p.Worst.Again)
		}
		if hasStatuses {
			one.Status = rank.Status(p.Verdict)
		}
		list = append(list, one)
	}
	return list
}

// remedy is a ready-made fix of a problem.
type remedy struct {
	Name   string `json:"name"`
	Label  string `json:"label"`
	Fix    string `json:"fix"`
	Except string `json:"-"` // the runs in which it does not help
}

func remediesOf(p *rank.Problem[report.Run], runName func(report.Run) string) []remedy {
	except, helps := rank.HAProxyHelps(p)
	if !helps {
		return nil
	}
	return []remedy{{
		Name: diagnosis.HAProxy, Label: "Fix without a code change", Fix: "in most cases, put HAProxy in front of etcd",
		Except: rank.Names(except, runName),
	}}
}

// moveRunToTop moves the run that shows a problem, and its group, to the top.
func (p problem) moveRunToTop(groups [][]report.Run) {
	for g, runs := range groups {
		if r := slices.IndexFunc(runs, func(r report.Run) bool { return reflect.DeepEqual(r, p.worst) }); r >= 0 {
			moveToTop(runs, r)
			moveToTop(groups, g)
			return
		}
	}
}

func moveToTop[T any](list []T, i int) {
	top := list[i]
	copy(list[1:], list[:i])
	list[0] = top
}

// failures returns the failed verdicts of a failed run.
func failures(r report.Run) (list []record.Verdict) {
	for _, v := range r.Verdicts {
		if r.Outcome == record.Failed && v.Outcome == record.Failed {
			v.Excess = 0 // it is not saved, and a saved run must give the same page
			list = append(list, v)
		}
	}
	return list
}
