package trials

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/intercept"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/trials/trial"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

// The code that replaces a lease or a watch does not run without a fault. A trial in which the client recovers shows its requests, and a
// follow-up trial makes one of them fail:
//
//	   the first fault         the second fault hits a request
//	─────────┼───── the client recovers ─────┼─────── the limit ───────►

// learnRecovery records how the client has recovered, if the trial can have follow-ups. A client that has regained everything counts as
// recovered even if it has leaked a watch or a lease. Otherwise one known leak would hide every bug in the error paths of that recovery.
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
	if !t.Exited { // the requests of a start have trials of their own
		recovered.Requests = r.recoveryRequests(r.world.Cluster(recovered.Cluster), t.Hit)
	}

	r.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Recovered = recovered })
}

// recoveryRequests returns the requests to a cluster since a hit. Of those that the client makes anyway, it keeps only the ones that can
// replace what was lost.
func (r *Run) recoveryRequests(c *cluster.Cluster, hit trial.Hit) (sites []trial.Site) {
	for _, s := range cluster.Requests(c).Stats() {
		wasHit := hit.Manager == 0 || hit.Manager == s.Manager
		if !wasHit || s.Last < hit.HitAt {
			continue
		}
		if s.Method == "LeaseKeepAlive" { // the next renewal is still that of the old lease
			continue
		}

		site := trial.Site{Cluster: c.Name(), Manager: s.Manager, Kind: s.Kind, Leased: s.Leased}
		if canReplace(s, hit.Kind) || !site.IsRoutine(r.Sites) {
			sites = append(sites, site)
		}
	}

	return sites
}

// canReplace reports whether requests can help to replace a lost watch or lease.
func canReplace(s intercept.Stats, lost request.Kind) bool {
	switch {
	case s.Kind == lost:
		return true
	case lost.Class() == request.Watch:
		return s.Class() == request.Read && s.Key == lost.Key
	}

	return s.Leased
}

func (r *Run) hasTwoFaults() bool { return r.trialRecord().Injecting != trial.Only }

// awaitFirstRecovery blocks until the second fault has hit, or the client has recovered from the first without that request, or its time
// for that is up.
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
