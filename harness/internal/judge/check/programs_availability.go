package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Availability requires that a program keeps serving its users, as measured by the probe command: fewer than 3 of any 20 consecutive probes
// may fail. A probe does not count:
//
//   - for one failover bound after a fault starts or ends, or while the control client cannot read promptly,
//   - while a fault targets the program itself or its only endpoint, or while etcd refuses writes,
//   - while the key that the probe shows is deleted, or while the program waits to be restarted,
//   - on a standby, unless standbys answer the probe and there is a leader.
//
// The check is skipped unless 20 probes count after the first fault. A run without a probe gets no verdict from this check.
type Availability struct{}

// Name is "availability".
func (Availability) Name() string { return rule.Availability }

func (Availability) applies(m *manager) bool { return hasProbes(m.all) }

// judge looks for a series of consecutive probes with too many failures.
func (o Availability) judge(m *manager) []record.Verdict {
	counted := m.countedProbes()
	if outage := ProbeOutage(counted); outage != nil {
		return only(o.outageVerdict(m, outage))
	}
	if n := len(ProbesSince(counted, FirstFault(m.Record))); n < ProbeWindow {
		return only(skipped(o, fmt.Sprintf("it takes %d probes while the program has to answer, and there were %d", ProbeWindow, n)))
	}
	return only(passed(o, "%d of %s failed", len(FailedProbes(counted)), format.Plural(len(counted), "counted probe", "counted probes")))
}

// outageVerdict returns the failed verdict for a series of probes with too many failures. Its Trigger is the kind of the fault that most
// likely caused them.
func (o Availability) outageVerdict(m *manager, outage []record.Probe) record.Verdict {
	failures := FailedProbes(outage)
	first, last := failures[0], failures[len(failures)-1]
	cluster, trigger, when, changed := m.tenures[0].cluster, "", "while nothing was wrong", time.Duration(-1)
	for _, t := range m.tenures {
		for _, f := range m.FaultsOn(t.cluster) {
			at, what := f.From, "began"
			if f.To >= 0 && f.To <= first.From {
				at, what = f.To, "ended"
			}
			// Prefer a fault that was active at the first failure. Otherwise choose the fault that ended last.
			if active := f.IsActive(first.From); at <= first.From && (active || at >= changed) {
				cluster, trigger, when = t.cluster, f.Name, fmt.Sprintf("%s or more after %s %s", brief(first.From-at), f.Text, what)
				if changed = at; active {
					changed = first.From
				}
			}
		}
	}
	v := failed(o, rule.FailedProbes, cluster, failures[ProbeFailureThreshold-1].To,
		"%d of %d probes failed %s, although the control client could read\nthe last, at %s: %s\n%s",
		len(failures), len(outage), when, record.Stamp(last.From), last.Error, m.Situation(cluster, first.From))
	v.Trigger = trigger
	v.Violations = []record.Violation{{Cluster: cluster, Managers: []int{m.Manager}, From: first.From, To: last.To, What: "probes failed"}}
	return v
}

// hasProbes reports whether any manager of a run has a probe.
func hasProbes(all []*manager) bool {
	return slices.ContainsFunc(all, func(m *manager) bool { return len(m.Probes) > 0 })
}

func (m *manager) countedProbes() []record.Probe {
	var all []*record.Record
	for _, one := range m.all {
		all = append(all, one.Record)
	}
	return CountedProbes(m.Record, all)
}

// probesSince returns how many probes have counted since the given time, for the instance of the program that has the most.
func (m *manager) probesSince(at time.Duration) (most int) {
	for _, one := range m.all {
		most = max(most, len(ProbesSince(one.countedProbes(), at)))
	}
	return most
}

// hasFinalWindow reports whether some instance has had enough counted probes since the first fault, and their count is final. A control
// read enters the record only when it ends, and may then reveal an outage that excuses a probe. The count is therefore final only one
// control timeout after the last of those probes.
func (m *manager) hasFinalWindow() bool {
	return slices.ContainsFunc(m.all, func(one *manager) bool {
		counted := ProbesSince(one.countedProbes(), FirstFault(m.Record))
		return len(counted) >= ProbeWindow && counted[ProbeWindow-1].To+disruption.ControlTimeout(m.Timing) < m.End
	})
}

// needs implements [needer]. It keeps a fault active until enough probes have counted to judge the program, unless none can count.
//
// At the end of the run, it waits until the program answers again, and until enough probes have counted since the first fault. The second
// condition is waived if the probe shows a key that may have been deleted, or if the run has already failed to test the program.
func (Availability) needs(m *manager, w Wait) []Need {
	if !hasProbes(m.all) {
		return nil
	}
	need := Need{
		What:  fmt.Sprintf("%d probes", ProbeWindow),
		Until: latestRecoveryDeadline(m.openTenures(""), w) + (ProbeWindow+1)*ProbeTimeout,
	}
	enough := true
	switch w.Stage {
	// If the view comes from probes, it may be overdue because the probes are failing. Wait for enough failures to judge that.
	case StageUpdate:
		i := slices.IndexFunc(m.all, func(one *manager) bool { return one.Manager == w.Manager })
		overdue := i >= 0 && ProbeViewFails(m.all[i].Record) && m.all[i].Deadline(w.Cluster, w.From) < m.End
		enough = !overdue || slices.ContainsFunc(m.openTenures(""), func(t *tenure) bool { return !ProbeViewFails(t.Record) })
	case StageFault:
		count := m.probesSince(w.Active)
		noneWillCount := count == 0 && m.End > m.Deadline(w.Cluster, w.Active)+2*ProbeTimeout
		enough = count >= ProbeWindow || noneWillCount || m.Lost(w.Cluster, record.Outage)
	case StageEnd:
		deleted := slices.ContainsFunc(m.Commits, func(c record.Commit) bool { return c.Value == "" })
		probeIsView := len(m.Probes) > 0 && m.Probes[0].View
		untested := slices.ContainsFunc(m.Requirements, func(e record.RequirementResult) bool { return e.Check == rule.Impact })
		exempt := deleted && probeIsView || untested
		answers := slices.ContainsFunc(m.all, func(one *manager) bool {
			recent := ProbesSince(one.Probes, w.From)
			return len(recent) >= ProbeWindow/2 && len(FailedProbes(recent[len(recent)-ProbeWindow/2:])) == 0
		})

		decided := exempt || m.hasFinalWindow()
		recovered := answers || m.probesSince(w.From) >= ProbeWindow
		enough = decided && recovered
		if !exempt && m.probesSince(FirstFault(m.Record)) < ProbeWindow {
			need.Untested = fmt.Sprintf("fewer than %d probes ran while the program had to answer", ProbeWindow)
		}
	}
	if enough {
		return nil
	}
	return []Need{need}
}
