package program

import (
	"fmt"
	"regexp"
	"strings"

	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/internal/format"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A line longer than maxNoteLen bytes is shortened to its head and its tail.
const (
	maxNoteLen = 1000
	headLength = 400
	tailLength = 100
)

// log processes a line of the program's log. The program waits meanwhile, so only lines that are shown are searched for secrets.
func (p *Program) log(text string) {
	p.mu.Lock()
	p.output.Add(text)
	p.lines++
	recorded := p.lines <= maxNotes
	p.mu.Unlock()
	if !recorded && !p.Log.Core().Enabled(zap.InfoLevel) {
		return
	}
	text = p.printable(text)
	p.Log.Info(text)
	if recorded {
		p.Run.Recorder.AddNote(record.Note{Text: text, Program: p.Number})
	}
}

// logFile returns the function that keeps the complete output of one of this instance's processes, or nil if the run keeps none.
func (p *Program) logFile(process string) func(line string) {
	return p.Run.Logs.Lines(fmt.Sprintf("%s-%d", process, p.Number))
}

var colours = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// printable returns a line of the program's output as it may be shown: short, without secrets or colours, and escaped.
func (p *Program) printable(line string) string {
	if strings.Contains(line, "\x1b[") {
		line = colours.ReplaceAllString(line, "")
	}
	n := len(line)
	if n <= maxNoteLen {
		return format.Text(p.secrets.Hide(line))
	}
	head, tail := p.secrets.Excerpt(line, 0, headLength), p.secrets.Excerpt(line, n-tailLength, n)
	return format.Text(fmt.Sprintf("%s … %s (%d bytes)", strings.ToValidUTF8(head, ""), strings.ToValidUTF8(tail, ""), n))
}

// describe appends the program's output to a message.
func (p *Program) describe(what string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	printed := p.output.Lines()
	for i, line := range printed {
		printed[i] = p.printable(line)
	}
	if p.process != nil {
		printed = append(printed, p.process.PartialLines(p.secrets)...)
	}
	switch {
	case len(printed) > 0:
		return what + "; it has printed:\n" + strings.Join(printed, "\n")
	case p.printsViews:
		return what + "; it has printed nothing but views"
	}
	return what + "; it has printed nothing, or has not flushed its output"
}
