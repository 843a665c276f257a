package recorder

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// ControlRead records an observation of the manager's control client.
func (r *Recorder) ControlRead(s disruption.ControlRead) {
	r.update(func(_ time.Duration, rec *record.Record) { rec.ControlReads = append(rec.ControlReads, s) })
}

// ControlRound returns a nonzero number while the control client has to run for a cluster, and zero while it may pause. The number changes
// with each new fault.
//
// In virtual time, the control client runs while a fault is active or has recently ended, and while the view lacks an update for longer
// than [bound.Bounds.DeliveryTime]. In real time it always runs, to measure scheduling delays. However, it does not run before the first
// manager is ready, unless there is a fault, because the harness may refuse connections then to steer the manager to a certain member.
func (r *Recorder) ControlRound(cluster string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	faults := r.r.FaultsOn(cluster)
	if r.r.Manager == 1 && r.r.ManagerReady < 0 && len(faults) == 0 {
		return 0
	}
	oldest, lacks := r.tracker(cluster).Oldest()
	now, b := r.Now(), r.r.Bounds()
	recently := b.FailoverBound(1)
	// A user limit may be shorter than the time that etcd itself needs to recover, so do not rely on it alone.
	if b.Timing.Within > 0 {
		recently = max(b.FaultEstimate(), disruption.WithoutUserLimit(b.Timing).FailoverBound(1))
	}
	if !b.Timing.Virtual() || lacks && now-oldest.At > b.DeliveryTime() ||
		slices.ContainsFunc(faults, func(f record.Fault) bool { return f.To < 0 || now-f.To < recently }) {
		return 1 + len(faults)
	}
	return 0
}
