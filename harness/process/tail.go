//go:build linux

package process

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
)

// logTail forwards etcd's output to a logger, and keeps the lines that may explain why etcd exited.
type logTail struct {
	log *zap.Logger

	mu   sync.Mutex // guards what follows
	last string     // the last line
	// fatal is the first line that reports a fatal error.
	fatal string
}

// logEntry is a line of etcd's log.
type logEntry struct {
	Level   zapcore.Level `json:"level"`
	Message string        `json:"msg"`
	Error   string        `json:"error"`
	Panic   any           `json:"panic"` // why one of etcd's jobs panicked
}

// handleLine handles one line. It caps the level at error, since zap would exit this process on a fatal message.
func (t *logTail) handleLine(output string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	line := []byte(output)
	e := logEntry{Level: zapcore.InfoLevel}
	if json.Unmarshal(line, &e) != nil {
		e = logEntry{Message: output} // a panic, or a message from before the logger is made
	}
	if e.Panic != nil {
		e.Error = fmt.Sprint(e.Panic)
	}
	text := strings.TrimSuffix(e.Message+": "+e.Error, ": ")
	if text != "" {
		t.last = text
	}
	if t.fatal == "" && (e.Level > zapcore.ErrorLevel || strings.HasPrefix(text, "panic: ") || strings.HasPrefix(text, "fatal error: ")) {
		t.fatal = text
	}
	t.log.Log(min(e.Level, zapcore.ErrorLevel), e.Message, zap.String("error", e.Error), runstate.OriginalLog(line))
}

// exitReason returns the best explanation that etcd gave for exiting.
func (t *logTail) exitReason() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.fatal != "":
		return t.fatal
	case t.last != "":
		return t.last
	}
	return "it printed nothing"
}
