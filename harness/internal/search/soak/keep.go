package soak

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/report/problems"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/workspace"
)

// This file helps the user to keep a failure as a regression test.

// savedKey identifies a problem as the summary lists it: by its status and its name.
func (f Failure) savedKey() string { return f.Baseline + ": " + rank.FullName(f.verdict()) }

// saveOld saves the schedule of a run for each of its problems that is old or no worse, unless that problem has a file already. It sets the
// File of those failures.
func (r *runner) saveOld(failed []Failure, s schedule.Schedule, result *harness.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range problems.All([]*harness.Result{result}) {
		key := failureFrom(p.Verdict).savedKey()
		isOld := p.Verdict.Baseline == rank.Old || p.Verdict.Baseline == rank.NoWorse
		if isOld && !r.saved[key] && r.Save != nil {
			i := slices.IndexFunc(failed, func(f Failure) bool { return f.Check == p.Verdict.Check && f.savedKey() == key })
			failed[i].File = r.Save(s, result, p.Verdict)
			r.saved[key] = failed[i].File != ""
		}
	}
}

// keepAdvice returns, for each problem with a file, the command that makes this file a regression test. There is such a command only in the
// folder of stormwatch init, and not for a program, which that folder's test does not run.
func (s *Summary) keepAdvice() (all []advice) {
	folder := workspace.Folder{Dir: "."}
	if !folder.IsFromInit() || s.isOfProgram {
		return nil
	}
	firstStep := ""
	if !folder.RunsFailures() {
		firstStep = fmt.Sprintf("add Schedules: %q to the scenarios.Options in main_test.go, and then ", workspace.FailuresDir)
	}
	for _, p := range problems.OfSoak(s.Results()) {
		runsFile := func(c failureCase) bool {
			return c.group.againFromFile != "" && c.group.againFromFile == p.Verdict.Again
		}
		if i := slices.IndexFunc(s.cases, runsFile); i >= 0 {
			file := shell.Quote(filepath.Join(s.cases[i].dir, s.cases[i].group.File))
			text := fmt.Sprintf("To keep %s as a regression test, %srun:", rank.FullName(p.Verdict), firstStep)
			all = append(all, advice{text, []string{fmt.Sprintf("mkdir -p %s && cp %s %[1]s/", workspace.FailuresDir, file)}})
		}
	}
	return all
}
