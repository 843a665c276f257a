package guard

import (
	"time"

	"go.uber.org/zap"
)

// warnings rate-limits a repeated warning. The minimum pause between two warnings doubles from a second to a minute, and repetitions within
// the pause are logged at debug level. After a minute without any, the pause starts over. The zero value is ready to use.
type warnings struct {
	seen, warned time.Time
	pause        time.Duration
}

func (w *warnings) log(log *zap.Logger, message string, fields ...zap.Field) {
	if time.Since(w.seen) > time.Minute {
		w.pause = 0
	}
	w.seen = time.Now()
	if time.Since(w.warned) < w.pause {
		log.Debug(message, fields...)
		return
	}

	w.warned = w.seen
	w.pause = min(max(2*w.pause, time.Second), time.Minute)
	log.Warn(message, fields...)
}

// clientLogger returns the logger for an etcd client. clientv3 warns about every failed request, so its warnings are dropped unless debug
// logging is on.
func clientLogger(log *zap.Logger) *zap.Logger {
	log = log.Named("etcd-client")
	if log.Core().Enabled(zap.DebugLevel) || !log.Core().Enabled(zap.ErrorLevel) {
		return log
	}
	return log.WithOptions(zap.IncreaseLevel(zap.ErrorLevel))
}
