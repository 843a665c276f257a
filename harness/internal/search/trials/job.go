package trials

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// A job is a program that does its work and exits; see harness.Exec.Job. A trial judges it by how it ends. The right column names the
// requirement that fails:
//
//	the job, with a fault ─┬─ status 0 ─────────────────────────────────────► the user's check    "end state"
//	                       ├─ another status, or killed ─► reruns ─┬─ 0 ────► the user's check    "second run"
//	                       │                                       └─ fail ─► the user's check    "recovery"
//	                       └─ a crash or a hang, in any run                                       "no crash"
//
// The requirements have separate names so that a user can accept that a job needs manual recovery, and still be warned if it falsely
// reports success.

// JobExample is an example of a schedule for a job's trial, for use in error messages.
const JobExample = "'trial startup; RefuseRequest(alpha, 1, Put)'"

// blockedAfter is how much longer than a healthy run a rerun may take before the harness assumes that it is waiting for a lock.
const blockedAfter = 3 * time.Second

// hungAfter is how much longer than a whole healthy run a job must go without a request to count as hung. A job that is silent for less
// time has merely missed the user limit.
const hungAfter = 10 * time.Second

// jobRun is a healthy run or a trial of a job.
type jobRun struct {
	*Run
	job     program.Job
	record  trial.JobRecord
	log     jobLog
	secrets redact.Secrets
	// firstExit is when the job's first process ended.
	firstExit time.Duration
	// silence is how long a process that timed out had gone without a request, not counting the time of the fault.
	silence time.Duration
	// isTimeUp means that the time for reruns is over. hasWorked means that a rerun has succeeded with at least as many writes as a healthy
	// run.
	isTimeUp, hasWorked bool
}

// RunJob runs a job to its end, and judges it.
func (r *Run) RunJob() {
	j := &jobRun{Run: r}
	defer r.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Job = &j.record })

	m, _, err := r.StartManager()
	r.must(err)
	m.Recorder.ManagerReady()
	j.job = program.JobOf(r.managers)
	j.secrets = j.job.Secrets()
	j.forgetLeasesSince(0)
	j.log.clusters = len(r.managers.Clusters)
	for _, c := range r.managers.Clusters {
		j.log.observe(c, j.secrets.WithoutShort().Hide)
	}

	switch {
	case r.WithoutJob:
		j.checkAlone()
	case r.Healthy:
		j.runHealthy()
	default:
		j.runWithFault()
	}
}

// checkAlone runs the user's check on the state that the job would start from.
func (j *jobRun) checkAlone() {
	j.must(j.job.PrepareCheck())
	result, skip := j.world.AwaitCheck(j.run.Elapsed())
	j.CheckPassesAlone = skip == "" && result.Failure == ""
}

// runHealthy runs the job without a fault, and records what it does in the profile. Any failure is a usage error.
func (j *jobRun) runHealthy() {
	began := j.run.Elapsed()
	exit := j.runProcess()
	j.Job = j.log.traffic()
	j.Job.Clusters = j.job.DialedClusters()
	j.Writes = j.log.writes()
	j.Survived = exit.RuntimeFaults
	j.Length = j.run.Elapsed() - began

	switch {
	case exit.Hung:
		j.failUsage("the job did not exit within %v, without a fault: %s\nIf it needs longer, raise --ready-within. "+
			"If it is meant to keep running, remove --job", j.limit(), exit.Description)
	case !exit.Succeeded:
		j.failUsage("the job fails without a fault: %s", exit.Description)
	case len(j.Job.Clusters) == 0:
		j.failUsage("the job has not connected to etcd, so no fault can hit it: %s\n%s. A job must also wait for its children",
			exit.Description, delivery.EndpointsHint)
	}

	if failure := j.checkUntilExpiry(); failure != "" {
		j.failUsage("the check fails without a fault: %s\nIt ran once the job's children and its leases of up to %v were gone. "+
			"The job ended with %s", failure, j.longestShortTTL(), exit.Description)
	}
	j.judge(exit, "")
}

func (j *jobRun) failUsage(format string, args ...any) {
	j.run.Abort(runstate.Usage(fmt.Errorf(format, args...)))
}

// runWithFault runs the job with the trial's fault, reruns it if it fails, and records the verdicts.
func (j *jobRun) runWithFault() {
	if len(j.world.Faults()) != 1 || !slices.Contains(trial.JobFaults, j.lastFault().Name) {
		j.failUsage("a trial of a job begins at startup, with one of %s, such as %s", strings.Join(trial.JobFaults, ", "), JobExample)
	}

	exit := j.runProcess()
	if !j.endFault() {
		if !exit.Succeeded {
			j.fail("the job failed although the fault did not hit it: %s", exit.Description)
		}
		return
	}
	j.firstExit = j.run.Elapsed()
	j.rejectHangOrCrash(exit)

	if exit.Succeeded {
		j.judge(exit, j.checkUntilExpiry())
	} else {
		j.judge(j.rerunUntilDecided())
	}
}

// announceWait logs a progress message that says what the run is waiting for, and for how much longer.
func (j *jobRun) announceWait(what string, left time.Duration) {
	text := fmt.Sprintf("%s for up to %v more", what, left.Round(time.Second))
	if j.Repeat {
		text += ", to confirm a failure"
	}
	if j.isHit() {
		text += " (after " + j.trialRecord().Event + ")"
	}
	j.run.Log.Named(runstate.ProgressLogger).Info(text)
}

// retryTime returns for how long after its first exit a failing job is rerun.
func (j *jobRun) retryTime() time.Duration {
	if limit, promised := j.world.Limit(j.lastFault().Name); promised {
		return limit
	}
	return RecoveryLimit
}

// limit returns how long one process of the job may run. In a trial, that is the length of a healthy run plus the recovery limit, because
// the job may start over, or wait for a lease that it has abandoned.
func (j *jobRun) limit() time.Duration {
	if j.Healthy {
		return j.managers.Kind.Exec.Ready
	}

	limit, promised := j.world.Limit(j.lastFault().Name)
	if !promised {
		limit = max(RecoveryLimit, j.job.LongestTTL()+afterExpiry)
	}
	return max(j.Length+limit, limit) // the sum may overflow
}

// runProcess runs the job until it exits, the fault kills it, or it hangs.
func (j *jobRun) runProcess() (exit program.JobExit) {
	j.record.Runs++
	j.log.beginRun(j.run.Elapsed())
	j.must(j.job.Launch())
	j.awaitExit()

	if j.isKillDue() && !j.job.HasExited() {
		exit = j.job.Kill()
	} else {
		exit = j.job.End(j.Survived)
	}

	j.record.Failing = !exit.Succeeded
	j.log.addExit(exit)
	return exit
}

func (j *jobRun) isRerun() bool { return j.record.Runs > 1 }

func (j *jobRun) isKillDue() bool {
	return !j.isRerun() && j.isHit() && strings.HasPrefix(j.lastFault().Name, "KillJob")
}

// awaitExit blocks until the process exits, is due to be killed by the fault, or exceeds its limit. The limit counts from the latest of its
// start, the end of the fault, and the last lease revocation.
func (j *jobRun) awaitExit() {
	began := j.run.Elapsed()
	from := began
	silentUntil := began // before its first request, the job cannot be waiting for a lock
	announced := false

	for !j.await(j.sampleInterval(), func() bool { return j.job.HasExited() || j.isKillDue() }) {
		if j.isHit() {
			from = max(from, j.faultEnd())
		}
		waited := j.run.Elapsed() - from
		left := j.limit() - waited
		if !j.log.hasRequest() {
			silentUntil = j.run.Elapsed()
		}
		isSlow := j.run.Elapsed()-max(from, silentUntil) >= j.Length+blockedAfter
		isBlocked := j.isRerun() && (isSlow || left <= 0)
		if isBlocked {
			j.noteTime()
		}

		switch {
		case isBlocked && j.revokeNext(j.leasesUnusedSince(began)):
			from = j.run.Elapsed()
		case left < 0:
			j.silence = j.run.Elapsed() - max(from, j.log.lastRequestAt())
			return
		case !announced && waited >= j.Length+runstate.LongWait:
			announced = true
			j.announceWait("waits for the job to exit", left)
		}
	}
}

// faultEnd returns when the trial's fault has ended, or the present if it has not.
func (j *jobRun) faultEnd() time.Duration {
	return runstate.FromRecord(j.run.Recorder, func(r *record.Record) time.Duration { return r.Ended(r.Faults[len(r.Faults)-1].To) })
}

// endFault blocks until the fault is over, and reports whether it has hit the job.
func (j *jobRun) endFault() bool {
	fault := j.world.Faults()[0]
	j.await(j.run.Timing().Election, j.isHit) // a fast job may exit before the trap notices its refused connection
	j.world.HealAll()
	if !j.await(RecoveryLimit, func() bool { return !fault.Lingers() }) {
		j.fail("%s has not ended", fault.Text)
	}

	j.run.Recorder.UpdateTrial(func(t *trial.Record) {
		t.Fault = fault.Name
		if t.Event != "" {
			t.Event += j.log.place(fault.Cluster)
		}
	})
	return j.isHit()
}

// checkUntilExpiry runs the user's check, and returns its failure, if any. While the check fails and the job has leases that would soon
// expire, it revokes them and tries again.
func (j *jobRun) checkUntilExpiry() (failure string) {
	for {
		leases := j.dueLeases() // list them first, since one may expire during the check
		failure = j.check()
		if failure == "" || !j.revokeNext(leases) {
			return failure
		}
	}
}

// check runs the user's check once, and returns a description of its failure. It returns "" if the check passed, or if there is none.
func (j *jobRun) check() (failure string) {
	if !j.world.HasCheck {
		return ""
	}

	began := j.run.Elapsed()
	result, skip := j.world.AwaitCheck(began)
	j.forgetLeasesSince(began)

	switch {
	case skip != "":
		j.failUsage("the check cannot be run: %v", skip)
	case j.Healthy && result.Broken:
		j.failUsage("the check cannot be run: %s", result.Failure)
	case j.Healthy:
	// A check that timed out while the job still has leases may have been waiting for a lock, so that counts as an ordinary failure.
	case result.Broken, result.Unfinished && len(j.shortLeases()) == 0:
		j.fail("the check did not finish, so the state is unknown: %s", result.Failure)
	}

	j.record.Checked = true
	if result.Failure != "" {
		j.log.addLine(record.StoryLine{Actor: "check", Action: "fails"})
	}
	return result.Failure
}
