package check

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A state is what a record shows about a view's recovery from a fault.
type state int

const (
	// unknown means that the view is not stalling, but that there has been no update with which it could prove a recovery.
	unknown state = iota
	// recovered means that the view has shown a new update, and has stopped stalling.
	recovered
	// stale means that the view lacks updates, or may only be between two stalls.
	stale
)

// recoveryState decides whether the view has recovered from q's fault by the end of the record. The scenarios and the benchmark both wait
// for this decision and report it. Whether the recovery was in time is a separate question; see reportedRecovery.
//
// last is the recovery after the latest start or end of a fault, or the zero value if the fault does not concern the cluster.
func recoveryState(r *record.Record, q requirement.Requirement, last disruption.Recovery) state {
	// Count from when the fault took effect, because showing an earlier update does not prove a recovery.
	_, isFresh := r.Recovery(q.Cluster, q.Fault.Active)
	hasUpdate := HasUpdate(r, q.Cluster, q.Fault.Active)
	wasBehind := len(last.Stalls) > 0 || last.Late

	switch {
	case last.IsStalling():
		return stale
	case !isFresh && (hasUpdate || wasBehind):
		return stale
	case !hasUpdate:
		return unknown
	// A fault can end by itself, as HalfOpen does when the manager reconnects. The view has then caught up only on older updates.
	case wasBehind && last.Took < 0:
		return unknown
	}
	return recovered
}

// EndsUnrecovered reports whether a run ends with a stale view or a vacant lock in the cluster, although no fault began there at or after
// the time since. A recovery that was measured at that time has then not lasted. r must be the record of a finished run.
func EndsUnrecovered(r *record.Record, cluster string, since time.Duration) bool {
	for _, t := range slices.Backward(newManagers(r.WithoutUserLimit())[0].tenures) {
		if t.cluster == cluster && t.From < since {
			hasLaterFault := slices.ContainsFunc(r.FaultsOn(cluster), func(f record.Fault) bool { return since <= f.From && f.From < t.To })
			return !hasLaterFault && (t.endsStale() || t.endsVacant())
		}
	}
	return false
}

func (t *tenure) endsStale() bool {
	points := t.staleness()
	return len(t.Kinds) > 0 && len(points) > 0 && points[len(points)-1].Staleness > t.times.SteadyStateLimit(t.To)
}

// endsVacant reports whether a lock that is wanted has had no owner for longer than the steady-state limit when the tenure ends. A lock
// that became vacant because the harness closed its owner does not count.
func (t *tenure) endsVacant() bool {
	isLasting := func(s absence) bool {
		followsClose := slices.ContainsFunc(t.Closings, func(c record.Closing) bool { return between(s.from, c.From, c.To) })
		return s.to == t.To && s.to-s.from > t.Bounds().SteadyStateLimit() && !followsClose
	}
	all := lockOwnerships(t.all)
	return slices.ContainsFunc(t.LockPrefixes, func(prefix string) bool { return slices.ContainsFunc(t.vacancies(all, prefix), isLasting) })
}

// HasUpdate reports whether the cluster has committed an update that began after since, and with which the view can prove that it is fresh.
func HasUpdate(r *record.Record, cluster string, since time.Duration) bool {
	return r.FirstUpdate(cluster, since) != delivery.Never
}
