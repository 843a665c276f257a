package subprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/text"
)

// leadsInterval is how often Exec.Leads runs.
const leadsInterval = 500 * time.Millisecond

// ShowsWork reports whether the user has set Leads or Works, which show when the program acts as the leader.
func (e Exec) ShowsWork() bool { return e.Leads+e.Works != "" }

// workPattern compiles Works. It returns nil if there is none.
func (e Exec) workPattern() (*regexp.Regexp, error) {
	if e.Works == "" {
		return nil, nil
	}
	pattern, err := regexp.Compile(e.Works)
	switch {
	case err != nil:
		return nil, fmt.Errorf("--works: %w; want a regular expression, such as '^sealed block'", err)
	case pattern.MatchString(""):
		return nil, fmt.Errorf("--works %q matches even an empty line; want a pattern for the lines that only the leader prints", e.Works)
	}
	return pattern, nil
}

// checkWork returns an error if Leads or Works cannot be used.
func (e Exec) checkWork() error {
	switch {
	case e.ShowsWork() && e.Kubernetes:
		return errors.New("--leads and --works do not apply to --kubernetes: the API server shows which replica leads and works")
	case e.Leads != "" && strings.TrimSpace(e.Leads) == "":
		return errors.New("--leads: want a command, such as 'curl -sf 127.0.0.1:{port}/leader'")
	}
	_, err := e.workPattern()
	return err
}

// recordWork records a line of the program's output as the leader's work if it matches Exec.Works. It records at most one line in each
// observation interval.
func (p *Program) recordWork(line string) {
	if p.works == nil {
		return
	}
	// A terminal shows the text after a carriage return at the start of the line, as with a progress bar. So match each part separately.
	line = strings.Trim(text.WithoutEscapes(line), "\r")
	if !slices.ContainsFunc(strings.Split(line, "\r"), p.works.MatchString) {
		return
	}
	now := p.Run.Elapsed()
	p.mu.Lock()
	due := now >= p.nextWork
	if due {
		p.nextWork = now + p.Run.Timing().Observe
	}
	p.mu.Unlock()
	if due {
		p.Recorder.Work(record.Work{From: now, To: now, Line: cmp.Or(p.printable(line), " ")})
	}
}

// repeatLeads runs Leads until ctx ends.
func (p *Program) repeatLeads(ctx context.Context, e Exec, targets []cluster.Target) {
	defer p.setProbing(&p.inLeads, false, targets)
	p.repeat(ctx, e, e.Leads, leadsInterval, func() { p.setProbing(&p.inLeads, true, targets) }, func(r result) {
		p.setProbing(&p.inLeads, false, targets)
		p.recordLeads(r)
	})
}

// setProbing notes whether Leads or Check is running. Either may make the program read from etcd, which must not be taken for a poll.
func (p *Program) setProbing(command *atomic.Bool, running bool, targets []cluster.Target) {
	if p.Exec.Command == "" { // the harness does not record this program's traffic
		return
	}
	command.Store(running)
	for _, t := range targets {
		p.Recorder.UpdateDeliveryLog(t.Cluster, func(l *delivery.Log) { l.SetProbing(p.inLeads.Load() || p.inCheck.Load()) })
	}
}

// recordLeads records the result of one run of Exec.Leads. If the program has exited, it is not the leader even if the command succeeded,
// for example because of a file that the program left behind.
func (p *Program) recordLeads(r result) {
	if process := p.Process(); process != nil {
		select {
		case <-process.Ended():
			r.failure = cmp.Or(r.failure, "the program has ended")
		default:
		}
	}
	p.mu.Lock()
	p.leads = &r
	p.mu.Unlock()
	if r.cannotRun() {
		p.rejectReport(fmt.Errorf("--leads cannot run: %s", r.failure))
	}
	if r.failure == "" && p.Recorder != nil {
		p.Recorder.Work(record.Work{From: r.from, To: r.to})
	}
}

// leadsClaims returns a claim on the workload's first lock if the last run of Leads has succeeded, and how long ago that run began.
func (p *Program) leadsClaims() (owns []observe.Claim, silent time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leads == nil || p.leads.failure != "" || len(p.Workload.Locks) == 0 {
		return nil, 0
	}
	lock := p.Workload.Locks[0]
	return []observe.Claim{{Lock: lock.Subject, Key: lock.Prefix}}, p.Run.Elapsed() - p.leads.from
}

// LastLeads reports whether a run of Leads has ended, whether the shell could not run it, and why it failed, if it did.
func (p *Program) LastLeads() (ended, cannotRun bool, failure string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leads == nil {
		return false, false, ""
	}
	return true, p.leads.cannotRun(), p.leads.failure
}

// MissingWork returns a message if no output line has matched Exec.Works, or if Exec.Leads has never succeeded. It considers only the
// settings that the user gave, and otherwise returns "".
func (p *Program) MissingWork() string {
	var printed, led bool
	p.Recorder.Look(func(r *record.Record) {
		for _, w := range r.Work {
			printed, led = printed || w.Line != "", led || w.Line == ""
		}
	})
	p.mu.Lock()
	last := p.leads
	p.mu.Unlock()
	switch {
	case p.works != nil && !printed:
		return p.Describe(fmt.Sprintf("no line of the program's output matches --works '%s'", p.printable(p.Exec.Works)))
	case p.Exec.Leads == "" || led:
		return ""
	case last == nil:
		return "--leads has not ended"
	}
	return "--leads has never succeeded; the last time: " + last.failure
}
