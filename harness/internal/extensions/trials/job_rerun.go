package trials

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
)

// A rerun may find the lock that the first run has left, so one failed rerun proves nothing. After each rerun, the first rule that applies
// decides:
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
	// minPause is the shortest pause between reruns. Later ones take a quarter of the time so far.
	minPause = 2 * time.Second
	// minRetryTime is how long a failing job is rerun although the check might pass: once its lock is gone, it may do its work twice.
	minRetryTime = 15 * time.Second
	// maxIdleReruns is how many reruns in a row may change nothing, once a trial may stop early.
	maxIdleReruns = 2
)

// rerun is what is known after the job was run again.
type rerun struct {
	exit   programs.JobExit
	waited time.Duration // from the first exit to its start
	writes int
	// mayBeLocked means that the first run had leases left at its start, and canUnlock that one of them may be revoked now.
	mayBeLocked, canUnlock bool
}

// isIdle reports whether a rerun claimed success and changed nothing, although no lease was in its way.
func (r rerun) isIdle() bool { return r.exit.Succeeded && r.writes == 0 && !r.mayBeLocked }

// rerunUntilDecided runs the job again, until waiting cannot help any more. It returns the exit that counts, and the check's failure.
func (j *jobRun) rerunUntilDecided() (exit programs.JobExit, failure string) {
	var falseSuccess *programs.JobExit // the last that has written, which explains more than a later exit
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

// noteTime notes whether the reruns have used their time.
func (j *jobRun) noteTime() { j.isTimeUp = j.run.Elapsed()-j.firstExit >= j.retryTime() }

// needsCheck reports whether a check that passes would end the trial.
func (j *jobRun) needsCheck(r rerun) bool {
	if r.exit.Succeeded {
		return true
	}
	hasWaited := r.waited >= min(minRetryTime, j.retryTime()) || !j.world.HasCheck
	return hasWaited && !r.mayBeLocked
}

// isFinal reports whether a rerun's failure, or that of its check, stands.
func (j *jobRun) isFinal(r rerun) bool {
	if r.mayBeLocked {
		return false
	}
	if r.exit.Succeeded && j.hasWorked {
		return true
	}
	return r.waited >= j.retryTime()
}

// makeWay prepares the next rerun.
func (j *jobRun) makeWay(r rerun) {
	if !r.exit.Succeeded { // after a success, checkRerun has revoked leases
		j.revokeNext(j.dueLeases())
	}
	if !r.canUnlock {
		j.pause()
	}
}

// checkRerun returns the check's failure after a rerun. If that may have met a lock, the longer leases stay for the next one.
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

	if waited < run.LongWait && run.LongWait <= waited+length {
		j.announceWait("reruns the job", left)
	}
	j.must(j.run.Sleep(length))
}
