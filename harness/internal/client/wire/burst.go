package wire

import (
	"path"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

// Messages take no virtual time, so a client that sends nonstop would stop the clock. Once a client has sent burst messages at one instant,
// each further message therefore waits for burstPause. A correct manager has no reason to send that many at once. The limit has no effect
// in real time, where no two messages share an instant.
const (
	burst      = 200
	burstPause = 100 * time.Millisecond
)

// burstLimiter counts what a client has sent at the current instant.
type burstLimiter struct {
	instant time.Duration
	sent    int
	// heldUntil is when the pause that was forced after the last burst ends. A client that sends again by then has not paused voluntarily.
	heldUntil time.Duration
}

// tooMany counts a message sent at the time now, and reports whether more than burst messages have been sent at that instant.
func (l *burstLimiter) tooMany(now time.Duration) bool {
	if now != l.instant {
		l.instant, l.sent = now, 0
	}
	l.sent++
	if l.sent > burst {
		l.heldUntil = now + burstPause
	}
	return l.sent > burst
}

// recordSend records that a client is about to send something. After a burst it blocks for a moment, even if the client has canceled the
// call.
func (w *Wire) recordSend(what delivery.Sending, method string) {
	w.Recorder.Sent(w.Cluster, what, path.Base(method))
	held := w.burstPause()
	w.log(func(l *delivery.Log) { l.RecordSend(int(what), held) })
	if held > 0 {
		<-time.After(held)
	}
}

// burstPause counts a message, and returns how long its sender must wait.
func (w *Wire) burstPause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.limiter.tooMany(w.Recorder.Now()) {
		return burstPause
	}
	return 0
}
