package trials

import (
	"fmt"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// rejectHangOrCrash ends the run with a failure if the job has hung or crashed.
func (j *jobRun) rejectHangOrCrash(exit program.JobExit) {
	subject := "the job"
	if j.isRerun() {
		subject = "a rerun of the job"
	}

	v := record.Verdict{Check: runstate.NoCrash.String()}
	switch {
	case exit.Crashed:
		v.Rule = rule.JobCrash
		v.Evidence = fmt.Sprintf("%s crashed\nIt ended with %s", subject, exit.Description)
	case exit.Hung && j.mayBeOnlySlow():
		v.Rule = rule.JobHang
		v.Finding = rule.MissedLimit
		v.Evidence = fmt.Sprintf("%s missed your limit of %v\n%s", subject, j.within(), j.describeTimeout(exit))
	case exit.Hung:
		v.Rule = rule.JobHang
		v.Finding = rule.JobHang
		v.Evidence = fmt.Sprintf("%s hung for %v\n%s", subject, j.limit().Round(time.Second), j.describeTimeout(exit))
	default:
		return
	}
	j.reject(v)
}

// describeTimeout describes how much time the job was given, and quotes its output.
func (j *jobRun) describeTimeout(exit program.JobExit) string {
	const tenth = time.Second / 10
	limit := "a limit"
	if j.within() > 0 {
		limit = "your limit"
	}

	return fmt.Sprintf("It got its usual %v plus %s of %v, not counting the fault. After %v without a request, %s",
		j.Length.Round(tenth), limit, (j.limit() - j.Length).Round(tenth), j.silence.Round(tenth), exit.Description)
}

// mayBeOnlySlow reports whether a job that timed out may just have been slow: it exceeded a user limit, and had sent a request fairly
// recently.
func (j *jobRun) mayBeOnlySlow() bool { return j.within() > 0 && j.silence < j.Length+hungAfter }

// judge records the verdicts on a job that has neither hung nor crashed. failure describes how the user's check failed, or is empty.
func (j *jobRun) judge(exit program.JobExit, failure string) {
	j.run.Recorder.AddRequirement(runstate.NewRequirement(runstate.NoCrash, "", record.Passed, "the job has neither hung nor crashed"))
	if !j.record.Checked {
		return
	}

	v := record.Verdict{Check: rule.EndState, Rule: rule.Check, Outcome: record.Passed, Evidence: "your check passes"}
	if failure == "" {
		j.run.Recorder.AddRequirement(record.RequirementResult{Verdict: v})
		return
	}

	details := "\nThe check: " + failure
	if len(exit.LastLines) > 0 {
		details += "\nThe job's last lines:\n  " + strings.Join(exit.LastLines, "\n  ")
	}

	switch {
	case !j.isRerun():
		v.Evidence = "the job exited with status 0, but your check failed" + details
	case j.record.StoppedEarly:
		v.Check = runstate.SecondRun.String()
		v.Evidence = "two reruns exited with status 0 and changed nothing in etcd while your check failed, so the trial stopped early"
		v.Evidence += details
	case exit.Succeeded:
		v.Check = runstate.SecondRun.String()
		v.Evidence = "the job was run again and exited with status 0, but your check failed" + details
	default:
		text := fmt.Sprintf("%s, the job's reruns failed for %v, and so did your check%s", j.trialRecord().Event, j.retryTime(), details)
		v.Check = runstate.Recovery.String()
		v.Evidence = "after " + text
		v.Symptom = "After " + text
	}
	j.reject(v)
}

// reject ends the run with v as a failure, and attaches the story of the trial.
func (j *jobRun) reject(v record.Verdict) {
	v.Outcome = record.Failed
	j.logLongLeases()
	v.Story = j.log.story(j.lastFault(), j.secrets.Hide)
	j.must(j.run.Expect(record.RequirementResult{Verdict: v}))
}
