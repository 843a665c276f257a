package check

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A manager without a view may be a whole service with other uses of etcd, which the budgets of the gentleness check do not know. This file
// learns that traffic from the time before the first fault, and from a run without faults if there was one.
//
// The manager's start is kept apart from its later rate. If 300 reads at the start counted as a rate, the manager could repeat a failing
// request 300 times a second for ever.

// StartLength is how long after a manager has become ready its traffic still counts as its start. A service may load its data in the
// background.
const StartLength = 10 * time.Second

// Routines returns the traffic of a run's managers before the first fault, for each tenure and each kind of traffic.
func Routines(r *record.Record) (routines []delivery.Routine) {
	all := newManagers(r)
	for _, what := range trafficKinds {
		routines = append(routines, observedRoutines(all, what)...)
	}
	return routines
}

// ExceedsRoutine reports whether a manager without a view has sent more than its budget allows, given the routines that are known so far.
func ExceedsRoutine(r *record.Record) bool {
	if !r.Viewless || r.Trial != nil {
		return false
	}
	for _, m := range newManagers(r) {
		for _, t := range m.tenures {
			if slices.ContainsFunc(t.busiestWindows(), window.isOverBudget) {
				return true
			}
		}
	}
	return false
}

// routine returns the most that any manager is known to send to the tenure's cluster without a fault. All managers run the same code, so a
// standby that takes over may do what the first owner did. The result is zero for a manager with a view.
func (t *tenure) routine(what trafficKind) (most delivery.Routine) {
	if !t.Viewless {
		return most
	}
	for _, r := range slices.Concat(observedRoutines(t.all, what), t.Scenario.Routines) {
		if r.Cluster == t.cluster && r.Kind == what.Sending {
			most.Start = max(most.Start, r.Start)
			most.Rate = max(most.Rate, r.Rate)
		}
	}
	return most
}

func observedRoutines(all []*manager, what trafficKind) (routines []delivery.Routine) {
	for _, m := range all {
		for _, t := range m.tenures {
			routines = append(routines, t.routineUntil(what, min(all[0].Disturbed(), t.To)))
		}
	}
	return routines
}

// routineUntil returns the routine that the tenure's traffic shows before the time end.
func (t *tenure) routineUntil(what trafficKind, end time.Duration) delivery.Routine {
	// A service may have many etcd clients or watches, and each of them retries by itself during a fault.
	r := delivery.Routine{Cluster: t.cluster, Kind: what.Sending, Rate: t.openCount(what, end-1)}
	startEnd := max(t.From, t.ManagerReady) + StartLength
	for s, n := range t.successesPerSecond(what) {
		switch during := second(s); {
		case during.To <= t.From:
		case during.From < min(startEnd, end):
			r.Start += n
		case during.To <= end:
			r.Rate = max(r.Rate, n)
		}
	}
	return r
}

// openCount returns how many connections or watches the manager had open at a time. It returns zero for requests.
func (t *tenure) openCount(what trafficKind, at time.Duration) (n int) {
	if what.Sending == delivery.Watches {
		return len(t.WatchesAt(t.cluster, at))
	}
	for _, c := range t.Connections {
		isOpen := c.Opened <= at && at < t.Ended(c.Closed)
		if what.Sending == delivery.Dials && c.Cluster == t.cluster && isOpen {
			n++
		}
	}
	return n
}

// successesPerSecond counts a kind of traffic by second, without the requests and watches that ended in an error.
func (t *tenure) successesPerSecond(what trafficKind) []int {
	counts := t.perSecond(t.Traffic, what)
	log := t.DeliveryLog(t.cluster)
	// The faults of an external cluster are unknown, so any of the errors there may be due to one.
	if log == nil || t.Beside > 0 {
		return counts
	}
	for _, failed := range log.Failures {
		if s := failed.Second; s < len(counts) {
			counts[s] = max(0, counts[s]-failed.Of(what.Sending))
		}
	}
	return counts
}

// addStart attributes the first total items of the tenure's traffic to the manager's start, by adding them to allowed. Both slices hold
// counts by second.
func (t *tenure) addStart(allowed, sent []int, total int) {
	for s := int(t.From / time.Second); s < len(sent) && total > 0; s++ {
		n := min(total, sent[s])
		allowed[s] += n
		total -= n
	}
}

// reasonsToReload counts the events before a time after which the manager may repeat its start: the faults, the changes of its
// configuration, its restarts, and the end of another manager, whose work it may take over.
func (t *tenure) reasonsToReload(before time.Duration) (n int) {
	count := func(at time.Duration) {
		if at < before {
			n++
		}
	}
	for _, f := range t.Faults {
		if f.Scope.Cluster == t.cluster || f.Scope.Cluster == "" {
			count(f.From)
		}
	}
	for _, reload := range t.Reloads {
		count(reload.At)
	}
	for _, closing := range t.Closings {
		count(closing.From)
	}
	if log := t.DeliveryLog(t.cluster); log != nil && len(log.Lives) > 0 {
		for _, life := range log.Lives[1:] {
			count(life.Began)
		}
	}
	return n
}
