package subprocess

import (
	"context"
	"net/http/httptrace"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/internal/proc"
)

// pollView repeatedly fetches the program's view from its URL.
func (p *Program) pollView(ctx context.Context, e Exec) {
	answered := func(time.Duration) {}
	defer func() { answered(0) }()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) { // called at the start of each request
		answered(0)
		answered = p.Run.Recorder.Prompt()
	}})
	observe.PollReport(ctx, e.View, p.Run.Timing().Observe, p.readView, func(all observe.Report, err error) {
		answered(0)
		answered = func(time.Duration) {}
		p.storeReport(all, err)
	})
}

// pollCommand repeatedly runs the user's command that queries the program.
func (p *Program) pollCommand(ctx context.Context, e Exec) {
	env := slices.Concat(unbuffered, e.variables())
	options := proc.Options{Command: e.Ask, Dir: e.Dir, Env: env, Output: p.handleLine, Log: p.log, Copy: p.logFile("ask")}
	for ctx.Err() == nil {
		answered := p.Run.Recorder.Prompt()
		process, err := proc.Start(options)
		if err != nil {
			answered(0)
			p.storeReport(observe.Report{}, err)
			return
		}
		select {
		case <-process.Ended():
			answered(0)
			p.recordAskExit()
			<-time.After(p.Run.Timing().Observe)
		case <-ctx.Done():
			answered(0)
		}
		process.Kill()
	}
}

func (p *Program) recordAskExit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastAsk = time.Now()
	if !p.everReported {
		p.startedLate = true
	}
}

// AskFailingFor returns how long the Exec.Ask command has kept exiting without printing a valid view.
func (p *Program) AskFailingFor() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(0, p.lastAsk.Sub(p.lastValid))
}
