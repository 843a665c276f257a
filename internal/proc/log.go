package proc

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// MaxLineLen is the maximum length of a program's output line, in bytes. The rest of a longer one is dropped.
const MaxLineLen = 16 << 20

// lineWriter splits its input into lines.
type lineWriter struct {
	onLine  func(string)
	onChunk func([]byte)
	onCopy  func(string)

	mu      sync.Mutex // guards the fields below
	partial []byte     // the line that has not ended
	size    int        // the length of that line, including any bytes beyond MaxLineLen
}

// NewLineWriter returns a writer that passes on each line that is written to it.
func NewLineWriter(to func(string)) io.Writer { return &lineWriter{onLine: to} }

func (l *lineWriter) Write(b []byte) (int, error) {
	if l.onChunk != nil {
		l.onChunk(b)
	}
	for rest := b; ; {
		line, next, ended := bytes.Cut(rest, []byte("\n"))
		l.mu.Lock()
		l.partial, l.size = append(l.partial, line[:min(len(line), MaxLineLen-len(l.partial))]...), l.size+len(line)
		full := l.partial
		if ended {
			l.partial, l.size = nil, 0
		}
		l.mu.Unlock()
		if !ended {
			return len(b), nil
		}
		text := strings.TrimSuffix(string(full), "\r")
		if l.onCopy != nil {
			l.onCopy(text)
		}
		l.onLine(text)
		rest = next
	}
}

// copyPartial passes the last line to onCopy, if that line has no newline.
func (l *lineWriter) copyPartial() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.onCopy != nil && l.size > 0 {
		l.onCopy(string(l.partial))
	}
}

// describePartial describes the unterminated line, or returns "" if there is none.
func (l *lineWriter) describePartial(secrets redact.Secrets) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return ""
	}
	head := secrets.Excerpt(string(l.partial), 0, min(len(l.partial), 100))
	return fmt.Sprintf("%s … (%d bytes, no newline)", format.Text(format.Value(head)), l.size)
}

// Log keeps the first and last lines of a program's log, which usually explain why it exited. The zero value is empty.
type Log struct {
	first, last []string
	dropped     int // how many lines were dropped
}

// maxLines is how many lines are kept at each end.
const maxLines = 10

// crashPattern matches the line in which a runtime reports a crash, or a logger a fatal error. A long stack trace may follow it.
var crashPattern = regexp.MustCompile(`^(panic: |fatal error: |Traceback |Exception in thread |Unhandled exception|thread '.*' ` +
	`panicked|[\w.]*(Error|Exception)\b|F\d{4} \d\d:)`)

// fatalLevels are how structured and plain logs mark a fatal error.
var fatalLevels = []string{"FATAL", `"level":"fatal"`, "level=fatal"}

// Add adds a line.
func (l *Log) Add(line string) {
	fatal := slices.ContainsFunc(fatalLevels, func(level string) bool { return strings.Contains(line, level) })
	if len(l.first) == maxLines && (fatal || crashPattern.MatchString(line)) {
		*l = Log{}
	}
	if len(l.first) < maxLines {
		l.first = append(l.first, line)
		return
	}
	if l.last = append(l.last, line); len(l.last) > maxLines {
		l.last, l.dropped = l.last[1:], l.dropped+1
	}
}

// Lines returns the lines that were kept, with a line that says how many are left out.
func (l *Log) Lines() []string {
	all := slices.Clone(l.first)
	if l.dropped > 0 {
		all = append(all, fmt.Sprintf("… %d more lines, which --logs DIR keeps …", l.dropped))
	}
	return append(all, l.last...)
}
