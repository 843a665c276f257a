package terminal

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Progress shows which runs are in progress, and prints a line for each run that ends. On a terminal it also keeps a status line, which it
// overwrites every second. A display with a status function prints no line for uneventful runs; see [Progress.End].
type Progress struct {
	// Engine is the engine of the runs that begin from now on. It determines how long a run may take before the display reports it as slow.
	Engine runner.EngineKind

	out      io.Writer
	terminal bool
	colour   bool
	total    int // the number of runs, or zero if that is unknown
	began    time.Time
	// status, if not nil, is shown before the active runs, and replaces the lines for runs that pass. If the output is not a terminal, it
	// is printed periodically.
	status  func(done int) string
	stop    chan struct{} // closed to end the tick goroutine; nil if there is none
	stopped chan struct{} // closed when the tick goroutine has ended

	mu     sync.Mutex // guards the fields below, and out
	done   int
	active []string // the runs under way, in the order in which they began
	warned []string // the kinds of warnings that were printed
}

// NewProgress starts a progress display for total runs. The caller must close it.
func NewProgress(out io.Writer, total int) *Progress { return newStatus(out, total, nil) }

// NewCounter is like NewProgress, but prints no line for an uneventful run even if out is not a terminal. It prints the count periodically
// instead.
func NewCounter(out io.Writer, total int) *Progress {
	began := time.Now()
	return newStatus(out, total, func(int) string { return fmt.Sprintf("%.0fs", time.Since(began).Seconds()) })
}

// NewBuildProgress starts a progress display for a build, which calls Skip for each package that it compiles. The caller must close it.
func NewBuildProgress(out io.Writer) *Progress {
	began := time.Now()
	return newStatus(out, 0, func(int) string { return fmt.Sprintf("packages compiled in %.0fs", time.Since(began).Seconds()) })
}

// statusInterval is how often a status is printed if the output is not a terminal.
const statusInterval = 30 * time.Second

// newStatus starts a progress display for many runs. It shows what status returns for the number of runs done.
func newStatus(out io.Writer, total int, status func(done int) string) *Progress {
	out = Unescaped(out) // the display writes its own escape sequences, for colours and the cursor
	p := &Progress{
		Engine:   runner.Virtual,
		out:      out,
		terminal: IsTerminal(out) && os.Getenv("TERM") != "dumb",
		colour:   UseColour(out),
		total:    total,
		began:    time.Now(),
		status:   status,
	}
	if p.terminal || status != nil {
		p.stop, p.stopped = make(chan struct{}), make(chan struct{})
		every := time.Second
		if !p.terminal {
			every = statusInterval
		}
		go p.tick(every)
	}
	return p
}

// Elapsed returns the time since the display started.
func (p *Progress) Elapsed() time.Duration { return time.Since(p.began) }

// Begin shows that a run is under way. It is shown until the caller calls the returned function. Several runs may be under way.
func (p *Progress) Begin(name string) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.active = append(p.active, name)
	p.rewrite()
	stopReports := p.ReportIfSlow(name)
	return func() {
		stopReports()
		p.mu.Lock()
		defer p.mu.Unlock()
		if i := slices.Index(p.active, name); i >= 0 {
			p.active = slices.Delete(p.active, i, i+1)
		}
	}
}

// A run is reported as slow once it has taken this much wall-clock time.
const (
	slowInVirtualTime = 30 * time.Second
	slowInRealTime    = 5 * time.Minute
)

// ReportIfSlow prints a line at intervals while a run takes unusually long, until the caller calls stop. [Progress.Begin] includes it.
func (p *Progress) ReportIfSlow(name string) (stop func()) {
	interval := slowInRealTime
	if p.Engine == runner.Virtual {
		interval = slowInVirtualTime
	}

	done := make(chan struct{})
	go func() {
		for took := interval; ; took += interval {
			select {
			case <-time.After(interval):
				p.Report(fmt.Sprintf("%s is still running after %s", name, took))
			case <-done:
				return
			}
		}
	}()
	return sync.OnceFunc(func() { close(done) })
}

// End counts a run that is done, and prints a line with its name and outcome. A terminal gets no line if brief is set, since
// the overwritten line has the count.
func (p *Progress) End(name, outcome string, r *harness.Result, brief bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done++
	if brief && (p.terminal || p.status != nil) {
		return
	}
	cause := ""
	if r.Outcome == record.NotJudged {
		cause = ": " + rank.Headline(r.Cause)
	}
	p.clear()
	if p.colour && !r.Known {
		outcome = Coloured(r.Outcome, outcome)
	}
	fmt.Fprintf(p.out, "%s %s %s in %.1fs%s\n", p.count(), format.Text(name), outcome, r.Wall.Seconds(), format.Text(cause))
}

// RunOutcome returns a run's outcome, followed by the checks that failed. Only a run with a new failure has FAILED.
func RunOutcome(r *harness.Result) string {
	checks := strings.Join(rank.AppendChecks(nil, r.Failed()), ", ")
	switch {
	case r.Outcome != record.Failed:
		return OutcomeText(r.Outcome)
	case r.Known:
		return rank.RunStatus(r.Verdicts) + ": " + checks
	}
	return OutcomeText(r.Outcome) + " " + checks
}

// count formats the number of finished runs and the total.
func (p *Progress) count() string {
	if p.total == 0 {
		return fmt.Sprintf("[%d]", p.done)
	}
	return fmt.Sprintf("[%d/%d]", p.done, p.total)
}

// Show sets the number of finished runs, and the text now that describes the current work. If the output is not a terminal, Show prints the
// text only if line is set.
func (p *Progress) Show(done int, now string, line bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done, p.active = done, []string{now}
	if p.terminal {
		p.rewrite()
	} else if line {
		fmt.Fprintf(p.out, "%s %s\n", p.count(), format.Text(now))
	}
}

// Skip adds one to the count without printing a line. It is used for a run from before a resume, and for a compiled package.
func (p *Progress) Skip() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done++
}

// Report prints a line.
func (p *Progress) Report(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
	fmt.Fprintln(p.out, format.Text(text))
}

// Write prints lines as Report does, so that another display can write through this one.
func (p *Progress) Write(lines []byte) (int, error) {
	p.Report(strings.TrimSuffix(string(lines), "\n"))
	return len(lines), nil
}

// Notify prints a message about the named run. Every run of a program gives the same warnings, so only the first warning of each kind is
// printed.
func (p *Progress) Notify(name, what string) {
	warning, isWarning := strings.CutPrefix(what, runner.WarningPrefix)
	if !isWarning {
		p.Report(name + " " + what)
		return
	}
	kind, _, _ := strings.Cut(warning, ":")
	p.mu.Lock()
	first := !slices.Contains(p.warned, kind)
	if first {
		p.warned = append(p.warned, kind)
	}
	p.mu.Unlock()
	if first {
		p.Report("warning: " + warning)
	}
}

// tick overwrites the line, or prints the status, at short intervals until p.stop is closed.
func (p *Progress) tick(every time.Duration) {
	defer close(p.stopped)
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			p.mu.Lock()
			if p.rewrite(); !p.terminal {
				fmt.Fprintln(p.out, p.line())
			}
			p.mu.Unlock()
		case <-p.stop:
			return
		}
	}
}

// maxLineWidth is the maximum length of the status line. A longer line would wrap on a narrow terminal, and could not be overwritten.
const maxLineWidth = 79

// line returns the progress line. The caller holds p.mu.
func (p *Progress) line() string {
	text := fmt.Sprintf("%s %.0fs ", p.count(), time.Since(p.began).Seconds())
	if p.status != nil {
		text = p.count() + " " + p.status(p.done)
		if len(p.active) > 0 {
			text += ", "
		}
	}
	return format.Text(text + strings.Join(p.active, ", "))
}

// rewrite redraws the status line, if the output is a terminal. The caller holds p.mu.
func (p *Progress) rewrite() {
	if !p.terminal {
		return
	}
	line := p.line()
	if len(line) > maxLineWidth {
		line = line[:maxLineWidth-1] + "…"
	}
	fmt.Fprint(p.out, "\r\x1b[K", line)
}

// clear erases the status line, if the output is a terminal. The caller holds p.mu.
func (p *Progress) clear() {
	if p.terminal {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}

// Close ends the display and blocks until its goroutine has ended. It may be called twice.
func (p *Progress) Close() {
	if p.stop == nil {
		return
	}
	close(p.stop)
	<-p.stopped
	p.stop = nil
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
}
