package soak

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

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
	commands := map[string]string{} // by the hash of the schedule, so that problems with the same schedule share one test
	for _, p := range problems.OfSoak(s.Results()) {
		runsFile := func(c failureCase) bool {
			return c.group.againFromFile != "" && c.group.againFromFile == p.Verdict.Again
		}
		i := slices.IndexFunc(s.cases, runsFile)
		if i < 0 {
			continue
		}
		file := filepath.Join(s.cases[i].dir, s.cases[i].group.File)
		hash, err := scheduleHash(file)
		if err != nil {
			continue // a test could not read the file either
		}
		commands[hash] = cmp.Or(commands[hash], keepCommand(file, hash))
		text := fmt.Sprintf("To keep %s as a regression test, %srun:", rank.FullName(p.Verdict), firstStep)
		all = append(all, advice{text, []string{commands[hash]}})
	}
	return all
}

// keepCommand returns the command that copies a schedule's file to the regression tests. Two soaks can save different schedules under the
// same name, so the name of the copy ends in the schedule's hash. The flag -n protects a copy that the user has edited since.
func keepCommand(file, hash string) string {
	name := strings.TrimSuffix(filepath.Base(file), ".txt") + "-" + hash + ".txt"
	return shell.Line("mkdir", "-p", workspace.FailuresDir) + " && " + shell.Line("cp", "-n", file, path.Join(workspace.FailuresDir, name))
}

// scheduleHash returns a short hash of the schedule in a file. It ignores the comments and the failing check, since they describe a result
// and do not affect the run.
func scheduleHash(file string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	s, err := schedule.Parse(string(text))
	if err != nil {
		return "", err
	}
	s.About = nil
	s.Run.Fails = ""
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(s.String()))), nil
}
