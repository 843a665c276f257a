package trials

import (
	"context"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

func (r *Run) sampleInterval() time.Duration { return r.run.Timing().Election / 4 }

// startSampling takes a sample now, and then regularly until stop is called.
func (r *Run) startSampling() (stop func()) {
	r.sample()

	ctx, cancel := context.WithCancel(r.run.Context)
	r.run.Go(func(context.Context) { runstate.Poll(ctx, r.sampleInterval(), r.sample) })
	return cancel
}

// sample records the managers' current state, and whether the client has retried the request that the fault hit.
func (r *Run) sample() {
	t := r.trialRecord()
	state, known := stateOf(r.managers, max(t.From, r.managers.LastExit()))
	now := r.run.Elapsed()

	later := r.requestsAfter(t.Hit)
	repeated := slices.ContainsFunc(later, func(s rpc.Stats) bool { return s.Kind == t.Kind })
	repeatedEarlier := slices.ContainsFunc(later, func(s rpc.Stats) bool {
		return s.First <= t.HitAt && s.Method != "LeaseKeepAlive"
	})
	// A follow-up fault replaces t.Hit, so the requests for a lease are counted from the loss of the leases. In virtual time, a request
	// can come at that very instant.
	sinceLoss := r.requestsAfter(trial.Hit{HitAt: t.LeasesLostAt - time.Nanosecond})
	askedForLease := func(manager int) bool {
		return slices.ContainsFunc(sinceLoss, func(s rpc.Stats) bool { return s.Method == "LeaseGrant" && s.Manager == manager })
	}
	returned := r.managers.Returned() != nil

	r.run.Recorder.UpdateTrial(func(t *trial.Record) {
		t.Repeated = repeated
		t.RepeatedEarlier = repeatedEarlier
		t.WithoutLease = slices.DeleteFunc(slices.Clone(t.WithoutLease), askedForLease)
		if returned {
			t.Exited = true
		}
		if known {
			t.AddSample(now, state)
		}
	})
}

// requestsAfter returns the statistics for each kind of request that the affected client has sent since the fault hit.
func (r *Run) requestsAfter(hit trial.Hit) []rpc.Stats {
	var later []rpc.Stats
	for _, c := range r.managers.Clusters {
		for _, s := range cluster.Requests(c).Stats() {
			wasHit := hit.Manager == 0 || hit.Manager == s.Manager
			if wasHit && s.Last > hit.HitAt {
				later = append(later, s)
			}
		}
	}
	return later
}
