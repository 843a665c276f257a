package trials

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// A rerun of a job may be blocked by a lock that the first run left behind, so one failed rerun proves nothing. After each rerun, the first
// of these rules that applies decides what happens:
//
//  1. It exits with 0, and the check passes: the trial passes, with a note if an earlier rerun exited with 0 too soon.
//  2. The first run has left a lease that will be revoked: the reruns go on, until one has run without that lease.
//  3. There is no check: the trial passes, with a note.
//  4. Reruns have failed for minRetryTime or until the limit, but the check passes: the trial passes, with a note.
//  5. It exits with 0, and this or an earlier rerun was complete: the trial fails as "second run". A rerun is complete if it exits with 0
//     after as many writes as a healthy run.
//  6. The limit has passed: the trial fails as "second run" or "recovery".
//  7. Another trial has failed as "second run", and the last two reruns exited with 0 without a write: the trial fails in the same way,
//     and says that it stopped early. Until then each trial waits, since a correct job may skip its work until a lock has aged.
//  8. Otherwise the job is run again, after a pause.

const (
	// minPause is the shortest pause between reruns. Later pauses last a quarter of the time since the first exit.
	minPause = 2 * time.Second
	// minRetryTime is how long a failing job is rerun before a passing check may end the trial. The reruns must go on for a while, because
	// once its lock is gone, the job may wrongly do its work a second time.
	minRetryTime = 15 * time.Second
	// maxIdleReruns is how many consecutive reruns must succeed without a write before a trial may stop early; see rule 7 above.
	maxIdleReruns = 2
)

// rerun describes one run of a job after the first.
type rerun struct {
	exit   program.JobExit
	waited time.Duration // from the exit of the first run to the start of this rerun
	writes int
	// mayBeLocked means that leases of the first run still existed when this rerun started. canUnlock means that one of them may be revoked
	// now.
	mayBeLocked, canUnlock bool
}

// isIdle reports whether the rerun exited with status 0 without writing anything, although no lease of the first run could have blocked it.
func (r rerun) isIdle() bool { return r.exit.Succeeded && r.writes == 0 && !r.mayBeLocked }

// rerunUntilDecided reruns the job until one of the rules above decides the trial. It returns the exit to report, and the check's failure,
// if any.
func (j *jobRun) rerunUntilDecided() (exit program.JobExit, failure string) {
	// falseSuccess is the last rerun that wrote to etcd and exited with status 0. It explains a failure better than a later exit does.
	var falseSuccess *program.JobExit
	idle := 0
	for {
		r := j.runAgain()
		if j.needsCheck(r) {
			if failure = j.checkRerun(r.canUnlock); failure == "" {
				return r.exit, ""
			}
		}

		if r.exit.Succeeded {
			j.record.EarlySuccess = true
		}
		if r.exit.Succeeded && r.writes > 0 {
			falseSuccess = &r.exit
		}
		idle++
		if !r.isIdle() {
			idle = 0
		}

		final := j.isFinal(r)
		j.record.StoppedEarly = !final && idle >= maxIdleReruns && j.MayStopEarly()
		if final || j.record.StoppedEarly {
			return *cmp.Or(falseSuccess, &r.exit), failure
		}
		j.makeWay(r)
	}
}

func (j *jobRun) runAgain() rerun {
	r := rerun{waited: j.run.Elapsed() - j.firstExit}
	j.noteTime()
	locks := slices.DeleteFunc(j.shortLeases(), func(l jobLease) bool { return !j.isOfFirstRun(l) })

	r.exit = j.runProcess()
	j.rejectHangOrCrash(r.exit)
	r.writes = j.log.writes()
	if r.exit.Succeeded && r.writes >= max(j.Writes, 1) { // with fewer writes, a success may only mean "another copy holds the lock"
		j.hasWorked = true
	}

	r.mayBeLocked = len(locks) > 0
	r.canUnlock = slices.ContainsFunc(locks, j.isDue)
	return r
}

// noteTime sets isTimeUp if the time for reruns is over.
func (j *jobRun) noteTime() { j.isTimeUp = j.run.Elapsed()-j.firstExit >= j.retryTime() }

// needsCheck reports whether to run the user's check after rerun r. That is only useful if a passing check would end the trial.
func (j *jobRun) needsCheck(r rerun) bool {
	if r.exit.Succeeded {
		return true
	}
	hasWaited := r.waited >= min(minRetryTime, j.retryTime()) || !j.world.HasCheck
	return hasWaited && !r.mayBeLocked
}

// isFinal reports whether the failure of rerun r, or of the check after it, is the trial's verdict, so that no further rerun is needed.
func (j *jobRun) isFinal(r rerun) bool {
	if r.mayBeLocked {
		return false
	}
	if r.exit.Succeeded && j.hasWorked {
		return true
	}
	return r.waited >= j.retryTime()
}

// makeWay prepares for the next rerun by revoking leases that may block it, or by pausing.
func (j *jobRun) makeWay(r rerun) {
	if !r.exit.Succeeded { // after a success, checkRerun has already revoked leases
		j.revokeNext(j.dueLeases())
	}
	if !r.canUnlock {
		j.pause()
	}
}

// checkRerun runs the user's check after a rerun, and returns its failure. If the rerun may have been blocked by a lock, it revokes only
// the shortest leases, so that the next rerun still sees the longer ones.
func (j *jobRun) checkRerun(canUnlock bool) (failure string) {
	if !canUnlock {
		return j.checkUntilExpiry()
	}

	failure = j.check()
	if failure != "" && j.revokeNext(j.dueLeases()) {
		return j.check()
	}
	return failure
}

// pause waits before the next rerun.
func (j *jobRun) pause() {
	waited := j.run.Elapsed() - j.firstExit
	left := j.retryTime() - waited
	length := min(max(minPause, waited/4), left)
	if length <= 0 {
		return
	}

	if waited < runstate.LongWait && runstate.LongWait <= waited+length {
		j.announceWait("reruns the job", left)
	}
	j.must(j.run.Sleep(length))
}
