package wire

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A client that repeats one request every millisecond makes a run in virtual time take twenty times as long. Once the gentleness check has
// seen a whole window of such a flood, each further repetition therefore takes floodPause longer. The run is not ended, because an old
// flood would then hide the problems that follow it from a comparison of two builds.
const (
	floodRate  = 200                   // repetitions per second
	floodPause = 25 * time.Millisecond // as long as clientv3's own pause between two attempts
	// maxFloodGap is the longest time between two repetitions of one flood, which includes the pauses that the harness inserts.
	maxFloodGap = 2 * burstPause
	// minFloodSends is how much a client must have sent before its repetitions are counted. Most runs thus need no map, whose creation
	// would change the order of events in a replay.
	minFloodSends = 1000
)

// floods tracks which requests a client repeats in quick succession.
type floods struct {
	sent    int
	streaks map[requestID]streak
}

type requestID struct{ method, key string }

// streak is a series of equal requests.
type streak struct {
	began, last time.Duration
	count       int
	isFlood     bool
}

// add counts a request, and reports whether it belongs to a flood that has lasted for longer than minLength.
func (f *floods) add(id requestID, now, minLength time.Duration) bool {
	if f.streaks == nil {
		f.streaks = map[requestID]streak{}
	}

	s := f.streaks[id]
	if s.count == 0 || now-s.last > maxFloodGap {
		s = streak{began: now}
	}
	s.count++
	s.last = now
	if length := now - s.began; length > minLength && float64(s.count) > floodRate*length.Seconds() {
		s.isFlood = true
	}
	f.streaks[id] = s
	return s.isFlood
}

// paceFlood blocks for a moment if a message belongs to an established flood. It leaves successful requests without a pause to paceStorm.
func (w *Wire) paceFlood(method string, message any) {
	w.mu.Lock()
	w.floods.sent++
	isExempt := w.floods.sent < minFloodSends || w.reads.count+w.writes.count > 0
	w.mu.Unlock()
	if isExempt {
		return
	}

	var window time.Duration
	w.Recorder.Look(func(r *record.Record) {
		// A test that uses package etcdtest has no manager, and has its own check for floods.
		isExempt = !r.Timing.Virtual() || r.ManagerStart < 0
		window = r.Bounds().Window()
	})
	if isExempt {
		return
	}

	_, keys := request.MethodOf(method, message)
	now := w.Recorder.Now()
	w.mu.Lock()
	// The check's windows begin at whole seconds, so it needs one more second to see a whole window.
	isFlood := w.floods.add(requestID{method, keys.Key}, now, window+time.Second)
	w.mu.Unlock()
	if isFlood {
		time.Sleep(floodPause)
	}
}
