package harness

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/judge/probes"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/kinds"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A run has three results: a fault hit the manager and it coped, a fault hit it and it did not, or nothing put it to the test. This file
// tells the third from the first.

// noteUntested records why the run has not tested the manager.
func (w *World) noteUntested(format string, args ...any) {
	w.expect(run.Expectation(run.Impact, "", record.NotAsked, format, args...))
}

// noteUntestable records what cannot be checked about a manager that has just become ready. If that leaves the scenario nothing to test in
// a program, it ends the scenario.
func (w *World) noteUntestable(m *managers.Manager) {
	viewed := false
	for _, c := range w.clusters {
		viewed = viewed || m.Has(c) && w.managers.NoView(c) == ""
	}
	unrenewed, long := m.UnrenewedKey(), w.managers.LongLeaseReason
	why, leased := "the scenario is about leases, and the program keeps no key under one", w.Timing().LeaseTTL > 0
	switch {
	case long != "":
		why = longLeaseSkip
		w.expect(run.Expectation(run.Owner, "", record.NotAsked, "%s", long))
	case unrenewed != "" && !leased:
		why = "the scenario is about leases, and the program has not renewed one"
		w.noteGap(run.Owner, "it has not renewed the lease of %s; if it does so later, raise --ready-within", unrenewed)
	}
	if leased || !w.scenario.Leases && (viewed || long == "" || hasProbes(m)) {
		return
	}
	if w.noteUntested("%s", why); w.scenario.SkipUntested {
		w.Abort(run.ErrOver)
	}
}

// longLeaseSkip is the reason to skip a program for [managers.Group.LongLeaseReason], which has the details and is printed as a warning.
const longLeaseSkip = "the program's only lease lives too long for a run to wait for it"

// skipUntested turns a pass into a skip if the run has tested nothing: the scenario found that, or no fault hit the manager directly.
func (r *Result) skipUntested() {
	if r.Outcome != record.Passed && r.Outcome != record.NotAsked || len(r.Verdicts) == 0 {
		return
	}
	if i := slices.IndexFunc(r.Record.Checks, func(e record.Expectation) bool { return e.Oracle == run.Impact.String() }); i >= 0 {
		r.Outcome, r.Cause = record.NotAsked, r.Record.Checks[i].Evidence
		return
	}
	faults := faultsAfterStart(r.Record)
	if len(faults) == 0 || slices.ContainsFunc(faults, func(f record.Fault) bool { return noImpactReason(r.Record, f) == "" }) {
		return
	}
	r.Outcome, r.Cause = record.NotAsked, fmt.Sprintf("%s tested nothing: %s", faults[0].Text, noImpactReason(r.Record, faults[0]))
	if !slices.ContainsFunc(r.Verdicts, func(v record.Verdict) bool { return v.Oracle == run.Impact.String() }) {
		r.Verdicts = append(r.Verdicts, record.Verdict{Oracle: run.Impact.String(), Outcome: record.NotAsked, Evidence: r.Cause})
	}
}

// noImpactVerdicts returns a verdict that names the faults that touched nothing, if there are any. A fault on the leader touches every
// client of its cluster, unless it affects only the leader's own clients.
func noImpactVerdicts(rec *record.Record) []record.Verdict {
	var idle []string
	for _, f := range faultsAfterStart(rec) {
		why := noImpactReason(rec, f)
		leader := slices.Contains(f.Hurt(), rec.LeaderAt(f.Scope.Cluster, f.From)) && kinds.Of(f.Name).QuorumLoss != kinds.NoMember
		if text := f.Text + " touched nothing: " + why; why != "" && !(leader && managedDuring(rec, f)) && !slices.Contains(idle, text) {
			idle = append(idle, text)
		}
	}
	if len(idle) == 0 {
		return nil
	}
	return []record.Verdict{{Oracle: run.Impact.String(), Outcome: record.NotAsked, Evidence: strings.Join(idle, "; ")}}
}

// shortFaultVerdicts returns a verdict that names the first fault that ended before a window of probes could count, if there is one.
func shortFaultVerdicts(rec *record.Record) []record.Verdict {
	if len(rec.Probes) == 0 {
		return nil
	}
	needed := rec.Bounds().Regain(1) + (probes.Window-1)*probes.Interval // from the first probe of a window to its last
	for _, f := range faultsAfterStart(rec) {
		length := rec.Ended(f.To) - f.From
		unreadable := slices.ContainsFunc(rec.Losses, func(l record.Loss) bool { return l.From <= rec.Ended(f.To) && f.From <= l.To })
		if length >= needed || len(f.Hurt()) == 0 || kinds.Of(f.Name).Is(kinds.Once) || unreadable {
			continue
		}
		return []record.Verdict{{Oracle: run.Impact.String(), Outcome: record.NotAsked, Evidence: fmt.Sprintf(
			"%s lasted %v, too short to test availability during it: that takes %v", f.Text, length.Round(time.Second),
			(needed + probes.Interval + time.Second).Truncate(time.Second))}}
	}
	return nil
}

// faultsAfterStart returns the faults that the manager could have met. It omits the steps of another fault, such as a rolling restart.
func faultsAfterStart(rec *record.Record) (faults []record.Fault) {
	if rec.Beside > 0 { // an external cluster has only silences, and the manager's traffic is unknown
		return nil
	}
	for i, f := range rec.Faults {
		step := slices.ContainsFunc(rec.Faults[:i], func(outer record.Fault) bool {
			return kinds.Of(outer.Name).Is(kinds.Once) && outer.Scope.Cluster == f.Scope.Cluster && rec.Ended(outer.To) > f.From &&
				rec.Ended(outer.To) >= rec.Ended(f.To)
		})
		if !step && rec.ManagerStart >= 0 && rec.Ended(f.To) >= rec.ManagerStart {
			faults = append(faults, f)
		}
	}
	return faults
}

// noImpactReason says why a fault hit nothing that any manager was using; empty if it hit something.
func noImpactReason(rec *record.Record, f record.Fault) string {
	if slices.ContainsFunc(rec.Others, func(other *record.Record) bool { return noImpactReason(other, f) == "" }) {
		return ""
	}
	kind, cluster, to := kinds.Of(f.Name), f.Scope.Cluster, rec.Ended(f.To)
	on := func(c, member string) bool { return c == cluster && slices.Contains(f.Hurt(), member) }
	members := strings.Join(f.Hurt(), ", ")
	switch {
	case cluster == "" || rec.Replica: // it hits the manager itself, or what its API server depends on
		return ""
	case !managedDuring(rec, f):
		return "the client was not using " + cluster
	case kind.Is(kinds.Leases) && !slices.ContainsFunc(rec.Leases, func(l record.Lease) bool { return l.Cluster == cluster && l.At <= to }):
		return "the client had no lease"
	case kind.Is(kinds.Wide) || strings.HasPrefix(kind.Arguments, "CLUSTER") || members == "":
		return ""
	case slices.ContainsFunc(rec.Watches, func(w record.Watch) bool {
		return on(w.Cluster, w.Member) && w.Opened <= to && rec.Ended(w.Closed) >= f.From
	}):
		return ""
	case kind.Is(kinds.Watches):
		return "the client had no watch on " + members
	case rec.DeliveryLog(cluster) != nil && slices.ContainsFunc(rec.DeliveryLog(cluster).Uses, func(u delivery.Use) bool {
		return on(cluster, u.Member) && f.From <= u.At && u.At <= to
	}), slices.ContainsFunc(rec.Connections, func(c record.Connection) bool {
		return on(c.Cluster, c.Member) && c.Opened < f.From && f.From <= c.Closed && c.Closed <= to
	}):
		return ""
	}
	return "the client was not using " + members
}

// managedDuring reports whether the manager had a fault's cluster during the fault, or dialed it, as a program does while it starts.
func managedDuring(rec *record.Record, f record.Fault) bool {
	return slices.ContainsFunc(rec.Tenures, func(t record.Tenure) bool {
		return t.Cluster == f.Scope.Cluster && t.From <= rec.Ended(f.To) && f.From <= rec.Ended(t.To)
	}) || slices.ContainsFunc(rec.Traffic, func(t record.Traffic) bool {
		at := time.Duration(t.Second) * time.Second
		return t.Cluster == f.Scope.Cluster && t.Dials > 0 && f.From < at+time.Second && at <= rec.Ended(f.To)
	})
}

func hasProbes(m *managers.Manager) bool {
	return run.FromRecord(m.Recorder, func(r *record.Record) bool { return len(r.Probes) > 0 })
}
