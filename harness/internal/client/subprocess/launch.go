package subprocess

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// Launch represents a program from its start until the harness kills or closes it. The process may exit and be restarted in between.
type Launch struct {
	// At is the time of the launch, measured from the start of the run.
	At time.Duration

	program *Program
	exec    Exec // with its placeholders filled in
	targets []cluster.Target
	until   context.Context // ends when the program is killed or closed
	ended   <-chan struct{} // closed when the first process has ended; nil if the program has no command
}

// Launch starts the program with the given clusters, and begins to poll its view, probe and leadership. It does not wait for the program to
// become ready.
func (p *Program) Launch(ctx context.Context, targets []cluster.Target) (*Launch, error) {
	p.hideSecrets(targets)
	if p.Exec.Kubernetes && p.Server == nil {
		if err := p.startAPIServer(ctx, targets); err != nil {
			return nil, err
		}
	}
	e, err := p.prepare(targets)
	if err != nil {
		return nil, err
	}
	if p.works, err = p.Exec.workPattern(); err != nil {
		return nil, err
	}
	p.mu.Lock()
	p.leads, p.probes.succeeded = nil, false
	p.targets, p.reports, p.oldReports, p.changed = targets, map[string]report{}, map[string]report{}, make(chan struct{}, 1)
	p.mu.Unlock()
	until, stop := context.WithCancel(context.Background())
	l := &Launch{At: p.Run.Elapsed(), program: p, exec: e, targets: targets, until: until}
	var work sync.WaitGroup
	end := func() { stop(); work.Wait() }
	if e.Command != "" {
		process, err := p.startProcess(until, e)
		if err != nil {
			stop()
			return nil, err
		}
		l.ended = process.Ended()
		end = func() {
			stop()
			began := time.Now()
			p.Process().End(e.End)
			if time.Since(began) >= e.End {
				p.Run.Note("program %d: it did not end within %v of SIGTERM, and was killed", p.Number, e.End)
			}
			work.Wait()
		}
	}
	p.mu.Lock()
	p.stopPolling, p.stop = stop, end
	p.mu.Unlock()
	switch {
	case e.Ask != "":
		work.Go(func() { p.pollCommand(until, e) })
	case e.View != "":
		work.Go(func() { p.pollView(until, e) })
	case p.In != nil:
		go func() { // runs until p.In ends, since a read cannot be interrupted
			_, err := io.Copy(proc.NewLineWriter(p.handleLine), p.In)
			p.OnInputEnd(err)
		}()
	}
	if e.Leads != "" {
		work.Go(func() { p.repeatLeads(until, e, targets) })
	}
	if e.Probe != "" {
		work.Go(func() { p.probe(until, e, targets[0].Cluster) })
	}
	return l, nil
}

// Start launches a program that the caller will not restart. If the program has a view, Start blocks until the view shows data from each
// cluster, but at most for Exec.Ready.
func (p *Program) Start(ctx context.Context, targets []cluster.Target) error {
	l, err := p.Launch(ctx, targets)
	if err != nil || p.Exec.View+p.Exec.Ask == "" && p.In == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, p.Exec.Ready)
	defer cancel()
	for !l.HasData() && ctx.Err() == nil {
		if err := l.AwaitReport(ctx); err != nil {
			return err
		}
	}
	return l.NoDataError("")
}

// AwaitExit blocks until the process has exited, and reports whether it did so by itself. Without a command it returns false at once.
func (l *Launch) AwaitExit() bool {
	if l.ended == nil {
		return false
	}
	l.program.Process().Await()
	return l.until.Err() == nil
}

// Restart waits for the process to exit, and starts it again after the pause. It reports whether the new process was started.
func (l *Launch) Restart(pause time.Duration) bool {
	p := l.program
	p.clearReports()
	<-p.Process().Ended()
	select {
	case <-time.After(pause):
	case <-l.until.Done():
		return false
	}
	_, err := p.startProcess(l.until, l.exec)
	if err != nil && l.until.Err() == nil {
		p.rejectReport(err)
	}
	return err == nil
}
