package check

import (
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A manager is one manager's record, together with the data about its tenures that all checks share.
type manager struct {
	*record.Record
	all     []*manager // the managers of the run, in the order of their numbers
	tenures []*tenure
	// derived returns the same manager under the bounds that would apply if the user had set no limit. Keys and locks are judged on it,
	// so that a limit cannot loosen their bounds. limited leads back to the manager under the user's limit. Without such a limit, both
	// are the manager itself.
	derived func() *manager
	limited *manager
}

// newManagers returns all managers of a run, given the first manager's record.
func newManagers(r *record.Record) []*manager {
	var all []*manager
	for _, one := range append([]*record.Record{r}, r.Others...) {
		m := &manager{Record: one}
		for _, t := range one.Tenures {
			m.tenures = append(m.tenures, m.newTenure(t))
		}
		all = append(all, m)
	}

	derived := sync.OnceValue(func() []*manager {
		if !r.HasUserLimit() {
			return all
		}
		unlimited := newManagers(r.WithoutUserLimit())
		for i, m := range unlimited {
			m.limited = all[i]
		}
		return unlimited
	})
	for i, m := range all {
		m.all = all
		m.derived = func() *manager { return derived()[i] }
		m.limited = m
	}
	return all
}

// disruptionsOf is like [record.Record.Disruptions], but reuses the result that a tenure of the same cluster has already computed.
func (m *manager) disruptionsOf(cluster string) disruption.Times {
	for _, t := range m.tenures {
		if t.cluster == cluster {
			return t.times
		}
	}
	return m.Disruptions(cluster)
}

// A tenure is a period in which a manager managed one cluster. It holds the staleness of the view, the staleness limits, and the periods in
// which the cluster was disrupted.
type tenure struct {
	*manager
	span
	cluster string

	staleness func() []record.Point // the staleness of the view over time
	segments  func() []segment      // the same curve, as line segments
	// stalenessIgnoringDrops is like staleness, but does not count the entries that the view showed and then wrongly dropped.
	// [Freshness.judgeDrops] judges those separately.
	stalenessIgnoringDrops func() []record.Point
	limits                 []record.Limit // the staleness limits, in chronological order
	// viewFailed means that a call of the manager's View method panicked or hung, so the staleness is unknown. [Honesty] reports that.
	viewFailed bool
	// watchesByKey returns the manager's watches in the cluster. Without it, checking each of n keys would take n passes over all watches.
	watchesByKey func() map[string][]record.Watch

	times                disruption.Times
	faults               spans // a fault was active on this cluster, or on the manager itself
	otherFaults          spans // a fault was active on another cluster
	recovering           spans // an outage, or the manager may still have been recovering; see [disruption.Times.Recovering]
	startingOrRecovering spans // the union of recovering and the manager's startup
	disrupted            spans // the union of recovering and faults
	cannotRenew          spans // the cluster had an outage, or the control client could not hold a lease

	// boundaries lists the times at which a staleness limit or a fault on any cluster begins or ends, in increasing order.
	boundaries []time.Duration
}

func (m *manager) newTenure(of record.Tenure) *tenure {
	t := &tenure{
		manager: m, cluster: of.Cluster, span: span{From: of.From, To: m.Until(of)},
		limits: m.Allowed(of), viewFailed: m.Unseen(of),
	}

	// Compute the staleness lazily. The harness calls Needs many times during a run, and most of those calls do not use it.
	t.staleness = sync.OnceValue(func() []record.Point { return m.Staleness(of) })
	t.stalenessIgnoringDrops = sync.OnceValue(func() []record.Point { return runstate.WithoutDrops(m.Record).Staleness(of) })
	t.segments = sync.OnceValue(func() []segment { return segments(t.staleness()) })
	t.watchesByKey = sync.OnceValue(t.groupWatches)

	for _, f := range m.Faults {
		isElsewhere := f.Scope.Cluster != "" && f.Scope.Cluster != t.cluster
		if isElsewhere && (f.Scope.Manager == 0 || f.Scope.Manager == m.Manager) {
			t.otherFaults = append(t.otherFaults, span{From: f.From, To: m.Ended(f.To)})
		}
	}
	times := m.disruptionsOf(t.cluster)
	t.times, t.faults, t.otherFaults = times, disruption.Union(times.Faults), disruption.Union(t.otherFaults)
	t.recovering, t.disrupted, t.cannotRenew = times.Recovering(), times.Disrupted(), disruption.Union(times.Outages, times.NoLease)
	t.startingOrRecovering = disruption.Union(t.recovering, t.startup())
	for _, l := range t.limits {
		t.boundaries = append(t.boundaries, l.From, l.To)
	}
	for _, s := range slices.Concat(t.faults, t.otherFaults) {
		t.boundaries = append(t.boundaries, s.From, s.To)
	}
	slices.Sort(t.boundaries)
	t.boundaries = slices.Compact(t.boundaries)
	return t
}

// checkedLimit returns the staleness limit at the given time. It returns false if the view's staleness is not checked at that time.
func (t *tenure) checkedLimit(at time.Duration) (record.Limit, bool) {
	l, ok := t.limitAt(at)
	return l, ok && !l.Any && !t.viewFailed
}

// limitAt returns the element of t.limits that covers the given time. It returns false if the time is outside the tenure.
func (t *tenure) limitAt(at time.Duration) (record.Limit, bool) {
	i := sort.Search(len(t.limits), func(i int) bool { return t.limits[i].To >= at })
	if i == len(t.limits) || t.limits[i].From >= at {
		return record.Limit{}, false
	}
	return t.limits[i], true
}

// uncertainSpans returns the periods in which the record may be missing writes.
func (t *tenure) uncertainSpans() spans { return t.manager.uncertainSpans(t.cluster) }

func (m *manager) uncertainSpans(cluster string) spans {
	var all []span
	for _, u := range m.Unsure {
		if u.Cluster == cluster {
			all = append(all, span{From: u.From, To: u.To})
		}
	}
	return disruption.Union(all)
}

// startup returns the period at the start of the tenure in which the view has no staleness limit, as consecutive spans.
func (t *tenure) startup() (all []span) {
	for _, l := range t.limits {
		if l.Start {
			all = append(all, span{From: l.From, To: l.To, Why: l.Why})
		}
	}
	return all
}

// covers reports whether an event in the given cluster and at the given time belongs to the tenure.
func (t *tenure) covers(cluster string, at time.Duration) bool {
	return cluster == t.cluster && t.From <= at && at < t.To
}

func between(at, from, to time.Duration) bool { return from <= at && at <= to }

// usesLock reports whether the manager has tried to take a lock.
func (m *manager) usesLock() bool {
	return slices.ContainsFunc(m.Clusters, func(c record.Cluster) bool {
		return m.DeliveryLog(c.Name) != nil && len(m.DeliveryLog(c.Name).Locks) > 0
	})
}
