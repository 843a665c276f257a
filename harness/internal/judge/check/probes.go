package check

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file decides which runs of a user's --probe command count, and whether too many of them failed. Begin reading at [CountedProbes] and
// [ProbeOutage]. Probes do not count for one failover bound after a fault begins or ends:
//
//	            fault begins            + bound          fault ends        + bound
//	─── count ────────┼─────────────────────┼───── count ───────┼─────────────────┼──── count ───►
//
// The availability check judges by these rules. A run also uses them to keep a fault active until enough probes have counted.

// A probe starts every ProbeInterval, and may take ProbeTimeout.
const (
	ProbeInterval = 500 * time.Millisecond
	ProbeTimeout  = 2 * time.Second
)

// A program is unavailable if at least ProbeFailureThreshold out of ProbeWindow consecutive probes fail. The failures need not be adjacent,
// because a client that uses round robin with one bad member fails only every second or third request.
const (
	ProbeFailureThreshold = 3
	ProbeWindow           = 20
)

// CountedProbes returns, in order, the probes in r that were required to succeed. all holds the records of every instance in the run.
func CountedProbes(r *record.Record, all []*record.Record) []record.Probe {
	first := slices.IndexFunc(r.Probes, succeeded)
	if first < 0 || r.ManagerReady < 0 && r.Beside == 0 {
		return nil
	}
	excused := disruption.Union(exemptSpans(r), standbySpans(r, all))
	return slices.DeleteFunc(slices.Clone(r.Probes[first:]), func(p record.Probe) bool {
		return !shouldRun(r, p) || p.From < r.ManagerReady || excused.Overlaps(probeSpan(p))
	})
}

// shouldRun reports whether the instance was supposed to be running for the whole of probe p. On an external cluster (r.Beside > 0), the
// harness never stops the instance. A tenure ends there only because the view stopped answering, which does not excuse a failed probe.
func shouldRun(r *record.Record, p record.Probe) bool {
	if r.Beside > 0 {
		return len(r.Tenures) > 0
	}
	return slices.ContainsFunc(r.Tenures, func(t record.Tenure) bool { return t.From <= p.From && p.To <= r.Until(t) })
}

// ProbeOutage returns the probes from the first window with too many failures up to the last failure. It returns nil if there is no such
// window.
func ProbeOutage(counted []record.Probe) []record.Probe {
	var failed []int
	for i, p := range counted {
		if !succeeded(p) {
			failed = append(failed, i)
		}
	}
	for i := 0; i+ProbeFailureThreshold <= len(failed); i++ {
		if failed[i+ProbeFailureThreshold-1]-failed[i] < ProbeWindow {
			return counted[failed[i] : failed[len(failed)-1]+1]
		}
	}
	return nil
}

// ProbesSince returns the probes that began at an instant or later.
func ProbesSince(all []record.Probe, at time.Duration) []record.Probe {
	if i := slices.IndexFunc(all, func(p record.Probe) bool { return p.From >= at }); i >= 0 {
		return all[i:]
	}
	return nil
}

// FailedProbes returns the probes that failed.
func FailedProbes(all []record.Probe) []record.Probe {
	return slices.DeleteFunc(slices.Clone(all), succeeded)
}

// ProbeViewFails reports whether the instance's view comes from the output of its probe, and the latest probe failed.
func ProbeViewFails(r *record.Record) bool {
	return len(r.Probes) > 0 && r.Probes[len(r.Probes)-1].View && !succeeded(r.Probes[len(r.Probes)-1])
}

// FirstFault returns when a fault first began or ended after the instance had started, or zero if none did. Probes before that time show
// nothing about how the instance handles faults.
func FirstFault(r *record.Record) time.Duration {
	if at := r.Disturbed(); at <= r.End {
		return at
	}
	return 0
}

func succeeded(p record.Probe) bool { return p.Error == "" }

func probeSpan(p record.Probe) disruption.Span {
	return disruption.Span{From: p.From, To: max(p.To, p.From+1)}
}

// exemptSpans returns the periods in which the instance's probes may fail, whether or not it is the leader.
func exemptSpans(r *record.Record) disruption.Spans {
	unsampled := *r
	// Leave out the probes, so that Disruptions derives its Late periods only from the control client's delays.
	unsampled.Probes = nil
	var all []disruption.Span
	for _, c := range r.Clusters {
		if !slices.ContainsFunc(r.Tenures, func(t record.Tenure) bool { return t.Cluster == c.Name }) {
			continue
		}
		was := unsampled.Disruptions(c.Name)
		all = slices.Concat(all, was.Recovering(), was.ClientFaults, was.ReadOnly, soleEndpointFaults(r, c.Name))
		for _, late := range was.Late {
			// One probe may need several etcd requests, so a delay well below the probe's timeout can already make it fail.
			if late.Delay > ProbeInterval && r.Beside == 0 {
				all = append(all, late.Span)
			}
		}
	}
	return disruption.Union(all, deletions(r), unseenFaultSpans(r), slowReads(r))
}

// slowReads returns the periods in which no member of an external cluster answered the control client promptly, each extended by r.Beside
// for recovery. It replaces the usual measure of delay: the control client reads an external cluster only once a second, so one silent
// member would make the whole cluster look slow all the time.
func slowReads(r *record.Record) (slow []disruption.Span) {
	if r.Beside == 0 {
		return nil
	}
	prompt := []time.Duration{0, r.End}
	for _, s := range r.ControlReads {
		if s.Revision == 0 && s.Answered >= 0 && s.Answered-s.Sent <= ProbeInterval {
			prompt = append(prompt, s.Sent)
		}
	}
	slices.Sort(prompt)
	for i, at := range prompt[1:] {
		if at-prompt[i] > ProbeTimeout {
			slow = append(slow, disruption.Span{From: prompt[i], To: at + r.Beside})
		}
	}
	return slow
}

// unseenFaultSpans returns the periods in which an instance on an external cluster may be recovering from a fault that the harness cannot
// see. Each lasts r.Beside, and starts at a failed probe that has no other failure among the Window probes before it.
func unseenFaultSpans(r *record.Record) (recovering []disruption.Span) {
	if r.Beside == 0 {
		return nil
	}
	last := -ProbeWindow - 1
	for i, p := range r.Probes {
		if succeeded(p) {
			continue
		}
		if i-last > ProbeWindow {
			recovering = append(recovering, disruption.Span{From: p.From, To: p.From + r.Beside})
		}
		last = i
	}
	return recovering
}

// soleEndpointFaults returns the periods in which a fault affected the instance's only endpoint in a cluster. It returns nil if the
// instance has several endpoints. It infers them from the reads of the control client, which has the same endpoints.
func soleEndpointFaults(r *record.Record, cluster string) (faults []disruption.Span) {
	only := ""
	for _, s := range r.ControlReads {
		switch {
		case s.Cluster != cluster:
		case only == "":
			only = s.Member
		case s.Member != only:
			return nil
		}
	}
	for _, f := range r.FaultsOn(cluster) {
		if slices.Contains(f.Hurt(), only) {
			faults = append(faults, disruption.Span{From: f.From, To: r.Ended(f.To)})
		}
	}
	return faults
}

// deletions returns the periods in which a key was deleted, if the probe's output serves as the view. A probe may fail while its key is
// absent.
func deletions(r *record.Record) (deleted []disruption.Span) {
	if len(r.Probes) == 0 || !r.Probes[0].View {
		return nil
	}
	for i, c := range r.Commits {
		if c.Value != "" {
			continue
		}
		s := disruption.Span{From: c.Begun, To: r.End}
		rewrites := func(later record.Commit) bool {
			return later.Cluster == c.Cluster && later.Subject == c.Subject && later.Value != ""
		}
		if next := slices.IndexFunc(r.Commits[i:], rewrites); next >= 0 {
			s.To = r.Commits[i+next].At + r.Bounds().SteadyStateLimit()
		}
		deleted = append(deleted, s)
	}
	return deleted
}

// standbySpans returns the periods in which the probes of an instance may fail because it is not the leader. Many health checks fail on a
// standby by design. However, if any standby in this run has passed its probes, all standbys must pass theirs while there is a leader to
// which they can forward requests.
func standbySpans(r *record.Record, all []*record.Record) []disruption.Span {
	if !slices.ContainsFunc(all, func(one *record.Record) bool { return len(one.Owned) > 0 }) {
		return nil
	}
	required := leaderSpans(r)
	if slices.ContainsFunc(all, func(one *record.Record) bool { return answeredAsStandby(one, all) }) {
		for _, other := range all {
			required = disruption.Union(required, leaderSpans(other))
		}
	}
	return required.Without(disruption.Span{To: r.End})
}

// leaderSpans returns the periods in which the instance held a lock and its probes had to succeed. They exclude [exemptSpans], and the
// first failover bound after a takeover.
func leaderSpans(r *record.Record) disruption.Spans {
	var owned, settled []disruption.Span
	for _, o := range r.Owned {
		owned = append(owned, disruption.Span{From: o.From, To: r.OwnedUntil(o)})
	}
	excused := exemptSpans(r)
	for _, s := range disruption.Union(owned) {
		if s.From > r.ManagerReady { // the instance took over from another leader
			s.From += r.Bounds().FailoverBound(1)
		}
		settled = append(settled, excused.Without(s)...)
	}
	return settled
}

// answeredAsStandby reports whether at least ProbeFailureThreshold probes of the instance succeeded before it first held a lock, and while
// another instance held one.
func answeredAsStandby(r *record.Record, all []*record.Record) bool {
	owns := func(one *record.Record, p record.Probe) bool {
		return slices.ContainsFunc(one.Owned, func(o record.Ownership) bool { return o.From <= p.To && p.From <= one.OwnedUntil(o) })
	}
	answers := 0
	for _, p := range r.Probes {
		// A former leader may keep passing its probes for a while, which shows nothing about standbys.
		deposed := slices.ContainsFunc(r.Owned, func(o record.Ownership) bool { return o.From <= p.To })
		if succeeded(p) && !deposed && slices.ContainsFunc(all, func(other *record.Record) bool { return owns(other, p) }) {
			answers++
		}
	}
	return answers >= ProbeFailureThreshold
}
