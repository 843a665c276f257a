package harness

import (
	"context"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/intercept"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

func (w *World) sampleInterval() time.Duration { return w.Timing().Election / 4 }

// startSampling takes a sample now, and then regularly until stop is called.
func (w *World) startSampling() (stop func()) {
	w.sample()

	ctx, cancel := context.WithCancel(w.run.Context)
	w.Go(func(context.Context) { run.Poll(ctx, w.sampleInterval(), w.sample) })
	return cancel
}

// sample records the managers' state, and what the client has done about the request that the fault hit.
func (w *World) sample() {
	t := w.trialRecord()
	state, known := w.managers.State(max(t.From, w.managers.LastExit()))
	now := w.Elapsed()

	later := w.requestsAfter(t.Hit)
	repeated := slices.ContainsFunc(later, func(s intercept.Stats) bool { return s.Kind == t.Kind })
	repeatedEarlier := slices.ContainsFunc(later, func(s intercept.Stats) bool {
		return s.First <= t.HitAt && s.Method != "LeaseKeepAlive"
	})
	returned := w.managers.Returned() != nil

	w.run.Recorder.UpdateTrial(func(t *trial.Record) {
		t.Repeated = repeated
		t.RepeatedEarlier = repeatedEarlier
		if returned {
			t.Exited = true
		}
		if known {
			t.AddSample(now, state)
		}
	})
}

// requestsAfter returns the kinds of request that a client has made since it was hit.
func (w *World) requestsAfter(hit trial.Hit) []intercept.Stats {
	var later []intercept.Stats
	for _, c := range w.clusters {
		for _, s := range cluster.Requests(c).Stats() {
			wasHit := hit.Manager == 0 || hit.Manager == s.Manager
			if wasHit && s.Last > hit.HitAt {
				later = append(later, s)
			}
		}
	}
	return later
}
