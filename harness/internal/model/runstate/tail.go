package runstate

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// A Tail keeps tailLines entries, and shows tailWidth characters of each.
const (
	tailLines = 20
	tailWidth = 500
)

// LogTail keeps the last entries of a run's log, from the level info up. A nil LogTail keeps nothing. Its methods may be called from any
// goroutine.
type LogTail struct {
	mu      sync.Mutex // guards the fields below
	start   time.Time
	secrets redact.Secrets
	lines   []string
}

// Reset empties the tail for a run that starts now.
func (t *LogTail) Reset(secrets redact.Secrets) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.start = time.Now()
	t.secrets = secrets
	t.lines = nil
}

// Tee returns a logger that writes to both log and the tail.
func (t *LogTail) Tee(log *zap.Logger) *zap.Logger {
	if t == nil {
		return log
	}

	config := zap.NewDevelopmentEncoderConfig()
	config.TimeKey = zapcore.OmitKey
	config.ConsoleSeparator = " "
	tail := zapcore.NewCore(zapcore.NewConsoleEncoder(config), zapcore.AddSync(t), zap.InfoLevel)

	return log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core { return zapcore.NewTee(core, tail) }))
}

// retryWarning is what clientv3 logs for each failed request. It would crowd out the manager's own entries.
const retryWarning = "retrying of unary invoker failed"

// Write adds one entry, unless it is a retryWarning.
func (t *LogTail) Write(entry []byte) (int, error) {
	if bytes.Contains(entry, []byte(retryWarning)) {
		return len(entry), nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	if len(t.lines) == tailLines {
		t.lines = t.lines[1:]
	}
	t.lines = append(t.lines, fmt.Sprintf("[%8.3fs] %s", time.Since(t.start).Seconds(), entry))
	return len(entry), nil
}

// Lines returns the entries without secrets.
func (t *LogTail) Lines() (lines []string) {
	if t == nil {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	for _, line := range t.lines {
		line = redact.Hide(t.secrets.Hide(strings.TrimSpace(line)))
		lines = append(lines, fmt.Sprintf("%.*s", tailWidth, format.Text(line)))
	}
	return lines
}
