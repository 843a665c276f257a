package harness

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/objects"
	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A run waits for a Kubernetes controller before its first fault and after its last, each time for at most this long.
const (
	warmUpTimeout   = 30 * time.Second
	longestSettling = 45 * time.Second
	// A controller that has done nothing new for this long is taken to have finished.
	quietTime = 5 * time.Second
)

// warmUp waits until the checks have seen how a controller treats its objects without a fault.
func (w *World) warmUp() {
	w.Sleep(quietTime)
	w.awaitRecord(warmUpTimeout-quietTime, func(r *record.Record) bool { return !objects.Of(r).Learning(quietTime) })
}

// settleController waits until the replicas have shown what the faults did to them, and then lists their objects.
func (w *World) settleController() {
	r, last := w.run.Recorder.Until(w.Elapsed()), time.Duration(0)
	for _, f := range r.Faults {
		last = max(last, f.To)
	}
	for _, m := range append(r.Others, r) {
		for _, o := range m.Owned {
			last = max(last, o.From)
		}
	}
	w.Sleep(max(0, last+w.Bounds().Told()-w.Elapsed())) // a deposed leader needs time to show that it keeps working, a new one to start
	w.awaitRecord(longestSettling, func(r *record.Record) bool { return !leaseVerdictPending(r) })
	// A new leader may have a backlog. It has passed the remaining parents by once it has finished none of them for a while.
	for pending := objects.Of(w.run.Recorder.Until(w.Elapsed())).Pending(); pending > 0; {
		before := pending
		if !w.awaitRecord(2*objects.Overdue+quietTime, func(r *record.Record) bool {
			pending = objects.Of(r).Pending()
			return pending < before
		}) {
			break
		}
	}
	w.managers.ListObjects()
}

// leaseVerdictPending reports whether a finding about a write without the lease may still change: a former leader may not stop when
// client-go would, or another replica may yet contend for a Lease object, which then counts.
func leaseVerdictPending(r *record.Record) bool {
	users := map[string]int{}
	for _, m := range append(r.Others, r) {
		for _, key := range m.LeaseObjects {
			users[key]++
		}
	}
	uncontended := slices.ContainsFunc(append(r.Others, r), func(m *record.Record) bool {
		return slices.ContainsFunc(m.Owned, func(o record.Ownership) bool { return o.Granted && users[o.Key] == 1 })
	})
	return slices.ContainsFunc(oracle.JudgeBy(r, oracle.OneOwner{}), func(v record.Verdict) bool {
		if v.Rule == rule.SuspendedLeader {
			return slices.ContainsFunc(v.Wrong, func(w record.Wrong) bool { return r.End < w.To+quietTime })
		}
		return v.Outcome == record.Failed && uncontended && len(r.Others) > 0
	})
}

// awaitRecord is await for a condition on the records of all managers. It copies them, so it looks only once per election timeout.
func (w *World) awaitRecord(within time.Duration, holds func(*record.Record) bool) bool {
	for until := w.Elapsed() + within; !holds(w.run.Recorder.Until(w.Elapsed())); w.Sleep(w.Timing().Election) {
		if w.Elapsed() >= until {
			return false
		}
	}
	return true
}
