package managers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/harm"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// downtime is the state of the faults that stop a program. They may overlap, and may begin while the program is starting.
type downtime struct {
	mu       sync.Mutex
	faults   int                // how many keep it from being checked
	clusters []*cluster.Cluster // those that it had before the first of them
	kills    int                // how many keep it from being started
	start    *restart           // nil unless it is starting after a kill
}

// restart is a start after a kill.
type restart struct {
	began  time.Duration
	cancel context.CancelFunc
	done   chan struct{}
}

// maxBlockedStart is how long faults may keep a program from starting. A scenario that waits for the start cannot heal them.
const maxBlockedStart = 10 * time.Minute

// suspendChecks stops recording what the program shows, until every caller has called resume.
func (p *Launcher) suspendChecks() (resume func()) {
	d := &p.down
	d.mu.Lock()
	defer d.mu.Unlock()
	if had := p.pauseObserving(); d.faults == 0 || len(had) > 0 {
		d.clusters = had
	}
	d.faults++
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.faults--; d.faults == 0 && !p.isClosing() {
			p.resumeObserving(d.clusters)
		}
	}
}

// kill kills the program, and ends a restart that is under way.
func (p *Launcher) kill() {
	p.down.mu.Lock()
	p.down.kills++
	start := p.down.start
	p.down.mu.Unlock()
	if start != nil {
		start.cancel()
		<-start.done
	}
	p.Program.Kill()
	p.supervising.Wait()
}

// restart undoes kill. It blocks until the program is ready or killed again, and reports whether that kill has ended. If the program does
// not get ready, the run has failed.
func (p *Launcher) restart(ctx context.Context) (ended bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d, start := &p.down, &restart{began: p.run.Elapsed(), cancel: cancel, done: make(chan struct{})}
	d.mu.Lock()
	if d.kills--; d.kills > 0 || p.isClosing() {
		d.mu.Unlock()
		return true, nil
	}
	d.start = start
	clusters := d.clusters
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.start = nil
		close(start.done)
	}()
	targets, err := p.Targets(clusters)
	if err != nil {
		return false, err
	}
	for _, c := range clusters { // it shows when the program could have started
		p.client.StartControl(ctx, c)
	}
	p.run.Note("program %d is started again", p.Number)
	err = p.startDuringFaults(ctx, targets)
	switch {
	case err == nil || ctx.Err() != nil:
		return true, nil
	case p.run.Check() != nil:
	case p.run.Elapsed()-start.began >= maxBlockedStart:
		return false, fmt.Errorf("other faults have kept the program from starting for %v: heal them first", maxBlockedStart)
	default:
		p.run.Fail(run.Expectation(run.Start, "", record.Failed, "killed, and started again: %v", err))
	}
	return false, nil
}

// startDuringFaults starts the program. If it exits during another fault, it is restarted like any program that exits.
func (p *Launcher) startDuringFaults(ctx context.Context, targets []cluster.Target) error {
	var backoff program.Backoff
	for {
		began := p.run.Elapsed()
		err := p.LaunchAndWait(ctx, targets)
		if err == nil || ctx.Err() != nil || !p.HasExited() || !p.hadOtherFault(began) {
			return err
		}
		if !p.Program.Exec.Restart {
			return errors.New(err.Error() + restartHint)
		}
		p.Program.Kill() // stops its probes
		pause := backoff.Next(p.run.Elapsed() - began)
		p.run.Note("program %d ended by itself, and is restarted after %v", p.Number, pause)
		if killed, over := p.run.Await(pause, func() bool { return ctx.Err() != nil }); killed || over != nil {
			return err
		}
	}
}

// HasExited reports whether the process and all of its children are gone.
func (p *Launcher) HasExited() bool {
	select {
	case <-p.Program.Process().Ended():
		return true
	default:
		return false
	}
}

// otherFaults returns the faults that concern the program in a cluster, apart from those that have ended its process.
func otherFaults(r *record.Record, c *cluster.Cluster) []record.Fault {
	return slices.DeleteFunc(r.FaultsOn(c.Name()), endsClient)
}

func endsClient(f record.Fault) bool { return f.Scope.Harm.Has(harm.EndsClient) }

// hadOtherFault reports whether one of the other faults was active since an instant, or so shortly before it that etcd had no leader yet.
func (p *Launcher) hadOtherFault(since time.Duration) bool {
	return run.FromRecord(p.Recorder, func(r *record.Record) bool {
		return slices.ContainsFunc(p.Clusters, func(c *cluster.Cluster) bool {
			return slices.ContainsFunc(otherFaults(r, c), func(f record.Fault) bool { return r.Ended(f.To)+r.Bounds().Election() >= since })
		})
	})
}

// startDeadline returns when a restart must be over. The time to recover and the time to start count from the last instant at which the
// control client was not served, or another fault was on the program itself.
func (p *Launcher) startDeadline() (deadline time.Duration) {
	p.down.mu.Lock()
	start := p.down.start
	p.down.mu.Unlock()
	if start == nil {
		return 0
	}
	p.Recorder.Look(func(r *record.Record) {
		for _, c := range p.Clusters {
			was := r.Trouble(c.Name())
			blocked := slices.Concat(was.Unreadable, was.NoLease, was.ReadOnly)
			for _, f := range otherFaults(r, c) {
				if f.Scope.Itself() {
					blocked = append(blocked, trouble.Span{From: f.From, To: r.Ended(f.To)})
				}
			}
			for _, s := range blocked {
				if s.To > start.began {
					deadline = max(deadline, s.To+r.Bounds().Regain(1)+p.Program.Exec.Ready)
				}
			}
		}
	})
	return min(deadline, start.began+maxBlockedStart)
}
