//go:build linux

package process

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/stormwatch/stormwatch/harness/internal/logs"
)

// tail forwards etcd's output to a logger, and keeps the lines that may explain why etcd exited.
type tail struct {
	log *zap.Logger

	mu   sync.Mutex // guards what follows
	part []byte     // an unfinished line
	last string     // the last line
	// fatal is the first line that reports a fatal error.
	fatal string
}

// entry is a line of etcd's log.
type entry struct {
	Level   zapcore.Level `json:"level"`
	Message string        `json:"msg"`
	Error   string        `json:"error"`
	Panic   any           `json:"panic"` // why one of etcd's jobs panicked
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.part = append(t.part, b...)
	for {
		line, rest, ended := bytes.Cut(t.part, []byte{'\n'})
		if !ended {
			return len(b), nil
		}
		t.take(line)
		t.part = rest
	}
}

// take handles one line. It caps the level at error, since zap would exit this process on a fatal message.
func (t *tail) take(line []byte) {
	e := entry{Level: zapcore.InfoLevel}
	if json.Unmarshal(line, &e) != nil {
		e = entry{Message: string(line)} // a panic, or a message from before the logger is made
	}
	if e.Panic != nil {
		e.Error = fmt.Sprint(e.Panic)
	}
	said := strings.TrimSuffix(e.Message+": "+e.Error, ": ")
	if said != "" {
		t.last = said
	}
	if t.fatal == "" && (e.Level > zapcore.ErrorLevel || strings.HasPrefix(said, "panic: ") || strings.HasPrefix(said, "fatal error: ")) {
		t.fatal = said
	}
	t.log.Log(min(e.Level, zapcore.ErrorLevel), e.Message, zap.String("error", e.Error), logs.Original(line))
}

// why returns the best explanation that etcd gave for exiting.
func (t *tail) why() string {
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
