package subprocess

import (
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/text"
)

// A line longer than maxNoteLen bytes is shortened to its head and its tail.
const (
	maxNoteLen = 1000
	headLength = 400
	tailLength = 100
)

// log processes a line of the program's log. It blocks the program's output while it runs, so it does the slow search for secrets only on
// lines that will be logged or recorded.
func (p *Program) log(line string) {
	p.mu.Lock()
	p.output.Add(text.WithoutEscapes(line))
	p.lines++
	recorded := p.lines <= maxNotes
	p.mu.Unlock()
	if !recorded && !p.Log.Core().Enabled(zap.InfoLevel) {
		return
	}
	line = p.printable(line)
	p.Log.Info(line)
	if recorded {
		p.Run.Recorder.AddNote(record.Note{Text: line, Program: p.Number})
	}
}

// logFile returns a function that appends a line to the log file for one of this instance's processes. It returns nil if the run keeps no
// log files.
func (p *Program) logFile(process string) func(line string) {
	return p.Run.Logs.Lines(fmt.Sprintf("%s-%d", process, p.Number))
}

// printable returns a line of the program's output as it may be shown: short, without secrets or escape sequences, and escaped.
func (p *Program) printable(line string) string {
	line = text.WithoutEscapes(line)
	n := len(line)
	if n <= maxNoteLen {
		return format.Text(p.secrets.Hide(line))
	}
	head, tail := p.secrets.Excerpt(line, 0, headLength), p.secrets.Excerpt(line, n-tailLength, n)
	return format.Text(fmt.Sprintf("%s … %s (%d bytes)", strings.ToValidUTF8(head, ""), strings.ToValidUTF8(tail, ""), n))
}

// DescribeExit returns the exit status and the output of the process. It blocks until the process and its children have exited.
func (p *Program) DescribeExit() string { return p.Describe(p.Process().ExitStatus()) }

// Describe appends the program's output to a message.
func (p *Program) Describe(what string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	printed := p.printedLines()
	switch {
	case len(printed) > 0:
		return what + "; it has printed:\n" + strings.Join(printed, "\n")
	case p.printsViews:
		return what + "; it has printed nothing but views"
	}
	return what + "; it has printed nothing, or has not flushed its output"
}

// printedLines returns the first and last lines of the latest process's output, shortened and without secrets. The caller holds p.mu.
func (p *Program) printedLines() []string {
	printed := p.output.Lines()
	for i, line := range printed {
		printed[i] = p.printable(line)
	}
	if p.process != nil {
		printed = append(printed, p.process.PartialLines(p.secrets)...)
	}
	return printed
}
