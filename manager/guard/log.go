package guard

import (
	"time"

	"go.uber.org/zap"
)

// warnings thins out a warning that repeats: the pause between two doubles from a second to a minute, and those in between are logged at
// debug level. After a quiet minute it starts over. The zero value is ready to use.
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

// clientLogger returns the logger for an etcd client. That warns of every failed request, so its warnings are kept only for debugging.
func clientLogger(log *zap.Logger) *zap.Logger {
	log = log.Named("etcd-client")
	if log.Core().Enabled(zap.DebugLevel) || !log.Core().Enabled(zap.ErrorLevel) {
		return log
	}
	return log.WithOptions(zap.IncreaseLevel(zap.ErrorLevel))
}
