package page

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/judge/diagnosis"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
)

// problem is one bug of the client, in the form in which the page displays it.
type problem struct {
	rank.Description
	Name  string `json:"name,omitempty"` // the name of its diagnosis; empty if it has none
	Seen  string `json:"-"`              // the runs that showed it, if the page has several runs
	Trial string `json:"-"`              // the schedule of the trial that has shown it, if any
	Again string `json:"-"`              // the command that repeats it, if the page has several runs
	// Status is one of [rank.Statuses], such as new or known. It is empty if all problems are new and no run was compared with a baseline.
	Status string `json:"status,omitempty"`
	// Remedies are workarounds that need no change to the code. They are shown after the fix.
	Remedies []remedy `json:"remedies,omitempty"`
	// Story is the sequence of events that led to a job's failure. The page shows the symptom, then Story, and then Details.
	Story   []record.StoryLine `json:"story,omitempty"`
	Details string             `json:"details,omitempty"`

	worst report.Run
}

// withoutShrunk drops the runs of shrunk schedules, so that a failure is not counted twice. If none of the remaining runs failed or was not
// judged, it returns all runs.
func withoutShrunk(runs []report.Run) []*report.Run {
	all := pointersTo(runs)
	originals := slices.DeleteFunc(slices.Clone(all), func(r *report.Run) bool { return r.Inevitable != nil })
	if !slices.ContainsFunc(originals, func(r *report.Run) bool { return needsAttention(*r) }) {
		return all
	}
	return originals
}

// pointersTo returns a pointer to each run. With very many runs, the lists of problems would otherwise take hundreds of megabytes.
func pointersTo(runs []report.Run) []*report.Run {
	all := make([]*report.Run, len(runs))
	for i := range runs {
		all[i] = &runs[i]
	}
	return all
}

// rankProblems groups the failures of runs into problems, with the new ones first. Each manager has its own problems, because the same
// mistake in two managers needs two fixes, and may be new in only one of them.
func rankProblems(runs []*report.Run) (all []*rank.Problem[*report.Run]) {
	byManager := map[string][]*report.Run{}
	for _, r := range runs {
		byManager[r.Manager] = append(byManager[r.Manager], r)
	}
	for _, manager := range slices.Sorted(maps.Keys(byManager)) {
		all = append(all, rank.Problems(byManager[manager], func(r *report.Run) []record.Verdict { return failures(*r) })...)
	}

	urgency := func(p *rank.Problem[*report.Run]) int { return slices.Index(rank.Statuses, rank.Status(p.Verdict)) }
	slices.SortStableFunc(all, func(a, b *rank.Problem[*report.Run]) int { return urgency(a) - urgency(b) })
	return all
}

// problemsOf returns the problems in the runs, with the new ones first. For a single run it returns none unless they add something to the
// run's verdicts, such as a diagnosis or a status.
func problemsOf(runs ...*report.Run) []problem {
	list := []problem{}
	all := rankProblems(runs)
	hasStatuses := slices.ContainsFunc(all, func(p *rank.Problem[*report.Run]) bool { return p.IsKnown() || p.Verdict.Baseline != "" })
	someDescribed := slices.ContainsFunc(all, func(p *rank.Problem[*report.Run]) bool { return p.Verdict.Diagnosis != "" || p.Worst.Job })
	if len(runs) == 1 && !hasStatuses && !someDescribed {
		return list
	}
	severalManagers := slices.ContainsFunc(runs, func(r *report.Run) bool { return r.Manager != runs[0].Manager })
	differInSeeds := slices.ContainsFunc(runs, func(r *report.Run) bool { return r.Seed != runs[0].Seed })
	severalScenarios := slices.ContainsFunc(runs, func(r *report.Run) bool { return r.Scenario != runs[0].Scenario })
	runName := func(r *report.Run) string {
		if differInSeeds && !severalScenarios {
			return fmt.Sprint("seed ", r.Seed)
		}
		return r.Scenario
	}

	for _, p := range all {
		p.Verdict.Evidence = rank.Headline(p.Verdict.Evidence) // the full evidence is shown with the run's verdicts
		one := problem{Description: rank.Describe(p.Verdict), Name: p.Verdict.Diagnosis, Trial: p.Verdict.Trial, worst: *p.Worst}
		if len(p.Verdict.Story) > 0 {
			one.Title = "The" + strings.TrimPrefix(one.Title, "the")
			one.Symptom, one.Details, _ = strings.Cut(p.Verdict.Symptom, "\n")
			one.Story = p.Verdict.Story
		}
		if d, ok := diagnosis.For(p.Verdict); ok {
			// Use the bare fix. The description from package rank also refers to the explain command, which the reader may not have.
			one.Fix = d.Fix
			one.Remedies = remediesOf(p, runName)
		}
		if severalManagers {
			one.Title = rank.CandidatePrefix(p.Worst.Manager) + one.Title
		}
		if len(runs) > 1 {
			one.Seen = rank.Names(append([]*report.Run{p.Worst}, p.Runs...), runName)
			one.Again = cmp.Or(p.Verdict.Again, p.Worst.Again)
		}
		if hasStatuses {
			one.Status = rank.Status(p.Verdict)
		}
		list = append(list, one)
	}
	return list
}

// remedy is a workaround for a problem that needs no change to the client's code, such as HAProxy.
type remedy struct {
	Name   string `json:"name"`
	Label  string `json:"label"`
	Fix    string `json:"fix"`
	Except string `json:"-"` // the runs in which it does not help
}

func remediesOf(p *rank.Problem[*report.Run], runName func(*report.Run) string) []remedy {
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
			// Excess is not saved by --record. Clear it, so that a run gives the same page before and after it is saved.
			v.Excess = 0
			list = append(list, v)
		}
	}
	return list
}
