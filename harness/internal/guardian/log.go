package guardian

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/command"
	"github.com/stormwatch/stormwatch/harness/internal/shown"
)

// Longest is the maximum length of a program's output line, in bytes. The rest of a longer one is dropped.
const Longest = 16 << 20

// lines splits its input into lines.
type lines struct {
	to   func(string)
	read func([]byte)
	copy func(string)

	mu   sync.Mutex // guards the fields below
	part []byte     // the line that has not ended
	size int        // its length, including dropped bytes
}

// Lines returns a writer that passes on each line that is written to it.
func Lines(to func(string)) io.Writer { return &lines{to: to} }

func (l *lines) Write(b []byte) (int, error) {
	if l.read != nil {
		l.read(b)
	}
	for rest := b; ; {
		line, next, ended := bytes.Cut(rest, []byte("\n"))
		l.mu.Lock()
		l.part, l.size = append(l.part, line[:min(len(line), Longest-len(l.part))]...), l.size+len(line)
		whole := l.part
		if ended {
			l.part, l.size = nil, 0
		}
		l.mu.Unlock()
		if !ended {
			return len(b), nil
		}
		text := strings.TrimSuffix(string(whole), "\r")
		if l.copy != nil {
			l.copy(text)
		}
		l.to(text)
		rest = next
	}
}

// copyUnended copies the unterminated line, if there is one.
func (l *lines) copyUnended() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.copy != nil && l.size > 0 {
		l.copy(string(l.part))
	}
}

// unended describes the unterminated line, or returns "" if there is none.
func (l *lines) unended(secrets command.Secrets) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return ""
	}
	head := secrets.Excerpt(string(l.part), 0, min(len(l.part), 100))
	return fmt.Sprintf("%s … (%d bytes, no newline)", shown.Text(shown.Value(head)), l.size)
}

// Log keeps the first and last lines of a program's log, which explain why it exited. The zero value is empty.
type Log struct {
	first, last []string
	between     int // how many lines were dropped
}

// mostLines is how many lines are kept at each end.
const mostLines = 10

// crashes matches the line in which a runtime reports a crash, or a logger a fatal error. A long stack trace may follow it.
var crashes = regexp.MustCompile(`^(panic: |fatal error: |Traceback |Exception in thread |Unhandled exception|thread '.*' ` +
	`panicked|[\w.]*(Error|Exception)\b|F\d{4} \d\d:)`)

// fatalLevels are how structured and plain logs mark a fatal error.
var fatalLevels = []string{"FATAL", `"level":"fatal"`, "level=fatal"}

// Add adds a line.
func (l *Log) Add(line string) {
	fatal := slices.ContainsFunc(fatalLevels, func(level string) bool { return strings.Contains(line, level) })
	if len(l.first) == mostLines && (fatal || crashes.MatchString(line)) {
		*l = Log{}
	}
	if len(l.first) < mostLines {
		l.first = append(l.first, line)
		return
	}
	if l.last = append(l.last, line); len(l.last) > mostLines {
		l.last, l.between = l.last[1:], l.between+1
	}
}

// Lines returns the lines that were kept, with a line that says how many are left out.
func (l *Log) Lines() []string {
	all := slices.Clone(l.first)
	if l.between > 0 {
		all = append(all, fmt.Sprintf("… %d more lines, which --logs DIR keeps …", l.between))
	}
	return append(all, l.last...)
}
