package harness

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/intercept"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// The code that replaces a lease or a watch does not run without a fault. A trial that passes shows its requests, and a follow-up trial
// makes one of them fail:
//
//	   the first fault         the second fault hits a request
//	─────────┼───── the client recovers ─────┼─────── the limit ───────►

// followUpSteps returns the steps of the trials that build on those that have passed. A pass that took three members does not count, since
// its follow-ups would start with one.
func (s *series) followUpSteps() []string {
	var recoveries []trial.Recovered
	for _, r := range s.firstAttempts {
		if r == nil || r.Outcome != record.Passed {
			continue
		}
		if recovered := trialOf(r).Recovered; recovered != nil {
			recoveries = append(recoveries, *recovered)
		}
	}

	return stepsOf(trial.FollowUps(recoveries, s.baseline.lesson.sites))
}

// learnRecovery records how the client has recovered, if the trial can have follow-ups.
func (w *World) learnRecovery() {
	t := w.trialRecord()
	if w.hasTwoFaults() || !slices.Contains(trial.FirstFaults, t.Fault) {
		return
	}

	fault := w.injected[0]
	recovered := &trial.Recovered{Name: fault.name, Expression: fault.String(), Cluster: fault.plan.Scope.Cluster}
	if !t.Exited { // the requests of a start have trials of their own
		recovered.Requests = w.recoveryRequests(w.Cluster(recovered.Cluster), t.Hit)
	}

	w.run.Recorder.UpdateTrial(func(t *trial.Record) { t.Recovered = recovered })
}

// recoveryRequests returns the requests to a cluster since a hit. Of those that the client makes anyway, it keeps only the ones that can
// replace what was lost.
func (w *World) recoveryRequests(c *Cluster, hit trial.Hit) (sites []trial.Site) {
	for _, s := range cluster.Requests(c).Stats() {
		wasHit := hit.Manager == 0 || hit.Manager == s.Manager
		if !wasHit || s.Last < hit.HitAt {
			continue
		}
		if s.Method == "LeaseKeepAlive" { // the next renewal is still that of the old lease
			continue
		}

		site := trial.Site{Cluster: c.Name(), Manager: s.Manager, Kind: s.Kind, Leased: s.Leased}
		if canReplace(s, hit.Kind) || !site.IsRoutine(w.scenario.trial.sites) {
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

func (w *World) hasTwoFaults() bool { return w.trialRecord().Injecting != trial.Only }

// awaitFirstRecovery blocks until the second fault has hit, or the client has recovered from the first without that request, or its time
// for that is up.
func (w *World) awaitFirstRecovery() {
	firstHasHit := func() bool { return w.trialRecord().Event != "" }
	if !w.await(w.scenario.trial.length, firstHasHit) {
		return
	}

	from := w.Elapsed()
	deadline := from + max(w.trialLimit(), w.limitAfterFaults())
	progress := trial.Record{Baseline: w.scenario.trial.baseline}
	for w.Elapsed() < deadline && !w.await(w.sampleInterval(), w.isHit) {
		if state, known := w.managers.State(from); known {
			progress.AddSample(w.Elapsed(), state)
		}
		if _, recovered := progress.Recovery(w.Elapsed(), nil); recovered {
			return
		}
	}
}
