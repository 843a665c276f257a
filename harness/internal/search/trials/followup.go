package trials

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/rpc"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
)

// A client's code for replacing a lease or a watch runs only after a fault, so healthy runs do not show its requests. A trial in which the
// client recovers does show them. A follow-up trial then repeats the first fault, and makes one of those requests fail:
//
//	   the first fault         the second fault hits a request
//	─────────┼───── the client recovers ─────┼─────── the limit ───────►

// learnRecovery records the requests with which the client recovered, if the trial's fault is one that follow-up trials build on. A client
// that has regained everything counts as recovered even if it has leaked a watch or a lease. Otherwise one known leak would hide every bug
// in the error paths of that recovery.
func (r *Run) learnRecovery() {
	t := r.trialRecord()
	if r.hasTwoFaults() || !slices.Contains(trial.FirstFaults, t.Fault) {
		return
	}

	if _, isBack := t.Recovery(r.run.Elapsed(), trial.Gap.IsExcess); !isBack {
		return
	}

	fault := r.world.Faults()[0]
	recovered := &trial.Recovered{Name: fault.Name, Expression: fault.Text, Cluster: fault.Cluster}
	// A client that exited has recovered by starting again, and its startup requests already have their own trials.
	if !t.Exited {
		recovered.Requests = r.recoveryRequests(r.world.Cluster(recovered.Cluster), t.Hit)
	}

	r.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Recovered = recovered })
}

// recoveryRequests returns the kinds of request that the client has sent to c since the fault. It leaves out the requests that the client
// also makes in healthy runs, unless they can replace the lost watch or lease.
func (r *Run) recoveryRequests(c *cluster.Cluster, hit trial.Hit) (sites []trial.Site) {
	for _, s := range cluster.Requests(c).Stats() {
		wasHit := hit.Manager == 0 || hit.Manager == s.Manager
		if !wasHit || s.Last < hit.HitAt {
			continue
		}
		// Leave out renewals. The first one after the fault would still be for the old lease, and is not part of the recovery.
		if s.Method == "LeaseKeepAlive" {
			continue
		}

		site := trial.Site{Cluster: c.Name(), Manager: s.Manager, Kind: s.Kind, Leased: s.Leased}
		if canReplace(s, hit.Kind) || !site.IsRoutine(r.Sites) {
			sites = append(sites, site)
		}
	}

	return sites
}

// canReplace reports whether the requests that s counts can help to replace a lost watch or lease.
func canReplace(s rpc.Stats, lost request.Kind) bool {
	switch {
	case s.Kind == lost:
		return true
	case lost.Class() == request.Watch:
		return s.Class() == request.Read && s.Key == lost.Key
	}

	return s.Leased
}

func (r *Run) hasTwoFaults() bool { return r.trialRecord().Injecting != trial.Only }

// awaitFirstRecovery is for a trial with two faults. It blocks until the second fault has hit its request, or the client has recovered from
// the first fault without making that request, or the recovery limit has passed.
func (r *Run) awaitFirstRecovery() {
	firstHasHit := func() bool { return r.trialRecord().Event != "" }
	if !r.await(r.Length, firstHasHit) {
		return
	}

	from := r.run.Elapsed()
	deadline := from + max(r.trialLimit(), r.limitAfterFaults(0))
	progress := trial.Record{Baseline: r.Baseline}
	for r.run.Elapsed() < deadline && !r.await(r.sampleInterval(), r.isHit) {
		if state, known := stateOf(r.managers, from); known {
			progress.AddSample(r.run.Elapsed(), state)
		}
		if _, recovered := progress.Recovery(r.run.Elapsed(), nil); recovered {
			return
		}
	}
}
