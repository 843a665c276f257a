package virtual

import (
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
)

// logger returns the logger for the member's server. It writes to the run's log, detects the server's death (see [members.Death]), and
// slows down one of etcd's retry loops (see pacer).
func (m *member) logger(d *members.Death) *zap.Logger {
	pace := pacer{LevelEnabler: zapcore.WarnLevel, pause: m.Env.Timing.Heartbeat}
	return d.Logger(m.Env.Log.Named(m.Name)).WithOptions(
		zap.WrapCore(func(c zapcore.Core) zapcore.Core { return zapcore.NewTee(c, pace) }),
	)
}

// publishFailedMessage is what etcd logs whenever a member failed to publish its name and client URLs to the cluster.
const publishFailedMessage = "failed to publish local member to cluster through raft"

// pacer is a zap core that makes a server pause after it has failed to publish itself to the cluster. etcd retries at once, and may keep
// failing, for example between restoring a snapshot and the next write. In real time that loop only keeps a processor busy. In virtual time
// it would never end, because time passes only while every goroutine is blocked. The log message is the only place where the harness can
// interrupt the loop.
type pacer struct {
	zapcore.LevelEnabler
	pause time.Duration
}

var _ zapcore.Core = pacer{}

// With returns the same pacer.
func (p pacer) With([]zapcore.Field) zapcore.Core { return p }

// Check selects the one message that Write pauses for.
func (p pacer) Check(e zapcore.Entry, c *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if e.Message == publishFailedMessage {
		return c.AddCore(e, p)
	}
	return c
}

// Write blocks for the pause.
func (p pacer) Write(zapcore.Entry, []zapcore.Field) error {
	<-time.After(p.pause)
	return nil
}

// Sync does nothing.
func (p pacer) Sync() error { return nil }
