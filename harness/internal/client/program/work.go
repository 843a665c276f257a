package program

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// awaitFirstWork blocks until the first instance has acted as the leader. No other instance competes with it yet, so a timeout probably
// means that the user's --leads command or --works pattern is wrong.
func (p *programClient) awaitFirstWork(started time.Duration) error {
	within := p.Program.Exec.Ready
	if !p.group.ReadySet {
		within -= subprocess.DefaultReady / 2
	}
	within = max(within, p.run.Elapsed()-started+p.run.Bounds().Election())
	worked, err := p.run.Await(started+within-p.run.Elapsed(), func() bool { return p.Program.MissingWork() == "" })
	if worked || err != nil {
		return err
	}
	return runstate.Usage(fmt.Errorf("after %v without a rival or a fault, %s\nif the program needs longer, raise --ready-within",
		within.Round(time.Second), p.Program.MissingWork()))
}

// workClaims returns a claim on the lock if the program currently acts as the leader. The --leads command decides that, if there is one.
// Otherwise the program leads if it has recently printed a line of work. It also leads while it holds the lock in etcd, unless it printed
// work at regular intervals before the first fault and has now stopped.
func (p *programClient) workClaims(name string) (claims []observe.Claim, silent time.Duration) {
	lock, leads := p.group.Lock(), false
	if lock.Cluster != name {
		return nil, 0
	}
	if p.Program.Exec.Leads != "" {
		claims, silent = p.Program.Claims(name)
		leads = len(claims) > 0
	} else {
		pause := runstate.FromRecord(p.run.Recorder, workPause)
		p.Recorder.Look(func(r *record.Record) {
			worked := func(within time.Duration) bool { return len(r.Work) > 0 && r.End-r.Work[len(r.Work)-1].To <= within }
			leads = worked(r.Bounds().DeliveryTime()) || (pause == 0 || worked(2*pause+r.Bounds().DeliveryTime())) && holdsLock(r)
		})
	}
	if !leads {
		return nil, 0
	}
	return []observe.Claim{{Lock: p.group.Workload.Locks[0].Subject, Key: lock.Key}}, silent
}

// workPause returns the longest pause between a manager's lines of work before the first fault. It returns zero if the observed period is
// shorter than four such pauses, which is too short to show that the work is regular.
func workPause(r *record.Record) (longest time.Duration) {
	const rounds = 4
	if len(r.Work) == 0 {
		return 0
	}
	first, end := r.Work[0].To, min(r.Disturbed(), r.End)
	last := first
	for _, w := range r.Work {
		if w.To > end {
			break
		}
		longest, last = max(longest, w.To-last), w.To
	}
	if longest = max(longest, end-last); end-first < rounds*longest {
		return 0
	}
	return longest
}

// holdsLock reports whether the manager currently holds the lock in etcd.
func holdsLock(r *record.Record) bool {
	return slices.ContainsFunc(r.Turns(), func(t record.Turn) bool { return t.To < 0 && t.Manager == r.Manager })
}
