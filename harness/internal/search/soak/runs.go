package soak

import (
	"cmp"
	"path/filepath"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/text"
)

// Results returns the runs in seed order, with their failed verdicts but without records. After [Summary.Compare], the known failures are
// marked. A summary that was read from JSON lacks the individual runs, so each group's first failure is then repeated once per run.
func (s *Summary) Results() []*harness.Result {
	if s.results == nil {
		return s.resultsOfGroups()
	}

	results := make([]*harness.Result, len(s.results))
	cases := s.cases                                // sorted by seed, like s.results
	verdicts := map[*caseDetails][]record.Verdict{} // by a run's first failure, so that runs with the same details share their verdicts
	for i, r := range s.results {
		results[i] = r
		n := 0
		for n < len(cases) && cases[n].seed == r.Seed {
			n++
		}
		if n == 0 {
			continue
		}

		first := cases[0]
		if verdicts[first.caseDetails] == nil {
			for _, c := range cases[:n] {
				verdicts[first.caseDetails] = append(verdicts[first.caseDetails], c.verdict())
			}
		}
		failed := *r
		failed.Verdicts, failed.Again = verdicts[first.caseDetails], first.group.Again
		results[i], cases = &failed, cases[n:]
	}
	return results
}

func (s *Summary) resultsOfGroups() (results []*harness.Result) {
	var groups []Group
	// The most specific groups come first, so that they win over duplicates in the later lists.
	for _, g := range slices.Concat(s.NewFailures, s.Diagnoses, s.Failures) {
		if !slices.ContainsFunc(groups, func(other Group) bool { return keyAndProblem(other) == keyAndProblem(g) }) {
			groups = append(groups, g)
		}
	}

	for _, g := range groups {
		c := g.firstCase()
		c.known = g.Status == Known || s.NewFailures != nil && !slices.Contains(s.NewFailures, g)
		verdicts := []record.Verdict{c.verdict()}
		for range g.Count {
			results = append(results, &harness.Result{Seed: g.Seed, Outcome: record.Failed, Again: g.Again, Verdicts: verdicts})
		}
	}
	return results
}

// resultOf converts a line into a result, without what Summary.cases holds of a failed run. To save memory in a long soak, a run that
// passed does not keep the command that repeats it.
func resultOf(l Line) *harness.Result {
	r := &harness.Result{
		Scenario: "schedule", Engine: l.Engine, Manager: l.Manager, Workload: l.Workload, Seed: l.Seed, Outcome: l.Outcome, Cause: l.Cause,
		Wall: time.Duration(l.Wall * float64(time.Millisecond)),
	}
	if l.Outcome != record.Passed && l.Outcome != record.Failed {
		r.Again = l.Again
	}
	for _, f := range l.Failed {
		if l.Outcome == record.NotJudged && f.Baseline == rank.Undecided {
			v := f.verdict()
			v.Known = true
			r.Verdicts = append(r.Verdicts, v)
		}
	}
	return r
}

func bySeed(a, b *harness.Result) int { return cmp.Compare(a.Seed, b.Seed) }

// verdict returns the failure as a verdict, with the cause and the schedule's file appended to its evidence.
func (c failureCase) verdict() record.Verdict {
	v := c.failure.verdict()
	v.Known = c.known
	if c.group.Cause != "" {
		v.Evidence += "\nCause: " + c.group.Cause
	}
	if c.group.File != "" {
		label := "Shrunk"
		if !c.isShrunk() {
			label = "Saved"
		}
		v.Evidence += "\n" + label + ": " + c.group.File + ", in the soak's directory"
		v.Again = cmp.Or(c.group.againFromFile, c.group.Again)
	}
	return v
}

// PageRuns returns the runs for a soak's HTML report, which covers every run in the summary. Each is followed by its shrunk copies. saved
// holds the runs and copies that this process executed. They have records for the timelines, so they are preferred to the summary's bare
// results. No command needs the soak's directory, because the reader of the report may not have it.
func (s *Summary) PageRuns(saved []report.Run) (runs []report.Run) {
	bySeed := map[uint64][]report.Run{}
	for _, run := range saved {
		if run.Record != nil || run.Inevitable != nil {
			bySeed[run.Seed] = append(bySeed[run.Seed], run)
		}
	}
	for _, c := range s.cases {
		shrunk, ok := c.shrunkCopy()
		if ok && !slices.ContainsFunc(bySeed[c.seed], func(run report.Run) bool { return run.Schedule == shrunk.Schedule }) {
			bySeed[c.seed] = append(bySeed[c.seed], shrunk)
		}
	}

	for _, r := range s.Results() {
		ofSeed := bySeed[r.Seed]
		if !slices.ContainsFunc(ofSeed, func(run report.Run) bool { return run.Inevitable == nil }) {
			ofSeed = slices.Insert(ofSeed, 0, report.NewRun(r, ""))
		}
		for _, run := range ofSeed {
			run.Scenario, run.Manager, run.Engine, run.Seed = r.Scenario, r.Manager, r.Engine, r.Seed
			run.Started = cmp.Or(s.Speed.started, run.Started)
			// A bare run without a file shares its verdicts with other runs, which saves memory.
			if run.Record != nil || slices.ContainsFunc(run.Verdicts, func(v record.Verdict) bool { return v.Again != "" }) {
				run.Verdicts = markedLike(run, r)
			}
			runs = append(runs, run)
		}
	}
	return runs
}

// shrunkCopy reads the failure's shrunk schedule from the soak's directory, and returns it as a run without a record.
func (c failureCase) shrunkCopy() (_ report.Run, ok bool) {
	if c.group.File == "" || !c.isShrunk() {
		return report.Run{}, false
	}
	content, _ := text.ReadFile(filepath.Join(c.dir, c.group.File)) // a missing file is an empty schedule
	shrunk, err := schedule.Parse(content)
	if err != nil || content == "" {
		return report.Run{}, false
	}
	return report.Run{
		Outcome: record.Failed, Verdicts: []record.Verdict{c.verdict()}, Schedule: content,
		Again: withSchedule(c.group.Again, shrunk.Line()), Inevitable: &report.Inevitable{Text: c.group.Cause},
	}, true
}

// markedLike returns the verdicts of a saved run, with each failure marked as known or compared with the baseline like its counterpart in
// r, which comes from the soak's summary. It drops a failure without a counterpart, which occurred only during shrinking and appears
// in no other output.
func markedLike(run report.Run, r *harness.Result) (marked []record.Verdict) {
	failures := r.Verdicts
	for _, v := range run.Verdicts {
		i := slices.IndexFunc(failures, func(f record.Verdict) bool { return f.Check == v.Check && rank.Name(f) == rank.Name(v) })
		switch {
		case v.Outcome != record.Failed:
			marked = append(marked, v)
		case i >= 0:
			v.Known = failures[i].Known
			v.Baseline = failures[i].Baseline
			v.BaselineNote = failures[i].BaselineNote
			if v.Again = ""; failures[i].Again != "" {
				v.Again = run.Again // in place of the command that needs the failure's file
			}
			// The soak's directory does not store these fields. If only some runs had them, the report would claim that the remedies do not
			// help in the others, and would choose other examples than the summary does.
			v.Remedies, v.Excess, v.Ending, v.LastedMs = nil, 0, "", 0
			marked = append(marked, v)
		}
	}
	return marked
}
