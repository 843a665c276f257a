// Package probes decides which runs of a user's probe count, and whether too many of them failed.
//
//	            a fault begins           T over              it ends           T over
//	─── count ────────┼─────────────────────┼───── count ───────┼─────────────────┼──── count ───►
//
// The availability check judges by these rules, and a run uses them to keep a fault active for long enough.
package probes

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A probe starts every Interval, and may take Timeout.
const (
	Interval = 500 * time.Millisecond
	Timeout  = 2 * time.Second
)

// A program is unavailable if FailureThreshold of any Window consecutive probes fail. Consecutive failures would not do: round robin over
// a bad member fails every second or third request.
const (
	FailureThreshold = 3
	Window           = 20
)

// Counted returns the probes of an instance that count, in order. all are the records of all instances of the run.
func Counted(r *record.Record, all []*record.Record) []record.Probe {
	first := slices.IndexFunc(r.Probes, succeeded)
	if first < 0 || r.ManagerReady < 0 && r.Beside == 0 {
		return nil
	}
	excused := trouble.Union(exemptSpans(r), standbySpans(r, all))
	return slices.DeleteFunc(slices.Clone(r.Probes[first:]), func(p record.Probe) bool {
		return !shouldRun(r, p) || p.From < r.ManagerReady || excused.Overlaps(span(p))
	})
}

// shouldRun reports whether an instance was meant to run during a probe. On an external cluster the harness never stops it, and a tenure
// ends when its view does not answer.
func shouldRun(r *record.Record, p record.Probe) bool {
	if r.Beside > 0 {
		return len(r.Tenures) > 0
	}
	return slices.ContainsFunc(r.Tenures, func(t record.Tenure) bool { return t.From <= p.From && p.To <= r.Until(t) })
}

// Outage returns the probes from the first window with too many failures to the last failure; none if there is no such window.
func Outage(counted []record.Probe) []record.Probe {
	var failed []int
	for i, p := range counted {
		if !succeeded(p) {
			failed = append(failed, i)
		}
	}
	for i := 0; i+FailureThreshold <= len(failed); i++ {
		if failed[i+FailureThreshold-1]-failed[i] < Window {
			return counted[failed[i] : failed[len(failed)-1]+1]
		}
	}
	return nil
}

// Since returns the probes that began at an instant or later.
func Since(all []record.Probe, at time.Duration) []record.Probe {
	if i := slices.IndexFunc(all, func(p record.Probe) bool { return p.From >= at }); i >= 0 {
		return all[i:]
	}
	return nil
}

// Failed returns the probes that failed.
func Failed(all []record.Probe) []record.Probe {
	return slices.DeleteFunc(slices.Clone(all), succeeded)
}

// ViewFails reports whether an instance's view comes from its probe, and the latest one failed.
func ViewFails(r *record.Record) bool {
	return len(r.Probes) > 0 && r.Probes[len(r.Probes)-1].View && !succeeded(r.Probes[len(r.Probes)-1])
}

// FirstFault returns when a fault first began or ended after an instance had started; zero if none did. Earlier probes test no fault.
func FirstFault(r *record.Record) time.Duration {
	if at := r.Disturbed(); at <= r.End {
		return at
	}
	return 0
}

func succeeded(p record.Probe) bool { return p.Error == "" }

func span(p record.Probe) trouble.Span { return trouble.Span{From: p.From, To: max(p.To, p.From+1)} }

// exemptSpans returns when an instance need not answer, whether it leads or not.
func exemptSpans(r *record.Record) trouble.Spans {
	unsampled := *r
	unsampled.Probes = nil // so that only the control client's delays are late
	var all []trouble.Span
	for _, c := range r.Clusters {
		if !slices.ContainsFunc(r.Tenures, func(t record.Tenure) bool { return t.Cluster == c.Name }) {
			continue
		}
		was := unsampled.Trouble(c.Name)
		all = slices.Concat(all, was.Recovering(), was.ClientFaults, was.ReadOnly, soleEndpointFaults(r, c.Name))
		for _, late := range was.Late {
			if late.Delay > Interval && r.Beside == 0 { // an answer may take several requests
				all = append(all, late.Span)
			}
		}
	}
	return trouble.Union(all, deletions(r), unseenFaultSpans(r), slowReads(r))
}

// slowReads returns when no member of an external cluster answered promptly, with the time for recovery. The control client reads there
// only once a second, so one silent member would make it look late all the time.
func slowReads(r *record.Record) (slow []trouble.Span) {
	if r.Beside == 0 {
		return nil
	}
	prompt := []time.Duration{0, r.End}
	for _, s := range r.Sights {
		if s.Revision == 0 && s.Answered >= 0 && s.Answered-s.Sent <= Interval {
			prompt = append(prompt, s.Sent)
		}
	}
	slices.Sort(prompt)
	for i, at := range prompt[1:] {
		if at-prompt[i] > Timeout {
			slow = append(slow, trouble.Span{From: prompt[i], To: at + r.Beside})
		}
	}
	return slow
}

// unseenFaultSpans returns the time for recovery on an external cluster, where a fault may begin unseen. It starts with a failure that
// follows a window without any.
func unseenFaultSpans(r *record.Record) (recovering []trouble.Span) {
	if r.Beside == 0 {
		return nil
	}
	last := -Window - 1
	for i, p := range r.Probes {
		if succeeded(p) {
			continue
		}
		if i-last > Window {
			recovering = append(recovering, trouble.Span{From: p.From, To: p.From + r.Beside})
		}
		last = i
	}
	return recovering
}

// soleEndpointFaults returns when a fault was on the only member of a cluster that an instance knows. Its control client knows the same
// ones.
func soleEndpointFaults(r *record.Record, cluster string) (faults []trouble.Span) {
	only := ""
	for _, s := range r.Sights {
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
			faults = append(faults, trouble.Span{From: f.From, To: r.Ended(f.To)})
		}
	}
	return faults
}

// deletions returns when a key that the probe shows was deleted.
func deletions(r *record.Record) (deleted []trouble.Span) {
	if len(r.Probes) == 0 || !r.Probes[0].View {
		return nil
	}
	for i, c := range r.Commits {
		if c.Value != "" {
			continue
		}
		s := trouble.Span{From: c.Begun, To: r.End}
		rewrites := func(later record.Commit) bool {
			return later.Cluster == c.Cluster && later.Subject == c.Subject && later.Value != ""
		}
		if next := slices.IndexFunc(r.Commits[i:], rewrites); next >= 0 {
			s.To = r.Commits[i+next].At + r.Bounds().Usual()
		}
		deleted = append(deleted, s)
	}
	return deleted
}

// standbySpans returns when an instance of a program with a lock need not answer, because it does not lead. Many health checks fail on a
// standby. If a standby of this run has answered, it must do so too, but only while there is a leader that it can forward requests to.
func standbySpans(r *record.Record, all []*record.Record) []trouble.Span {
	if !slices.ContainsFunc(all, func(one *record.Record) bool { return len(one.Owned) > 0 }) {
		return nil
	}
	required := leaderSpans(r)
	if slices.ContainsFunc(all, func(one *record.Record) bool { return answeredAsStandby(one, all) }) {
		for _, other := range all {
			required = trouble.Union(required, leaderSpans(other))
		}
	}
	return required.Without(trouble.Span{To: r.End})
}

// leaderSpans returns when an instance had owned something for T, and had no excuse.
func leaderSpans(r *record.Record) trouble.Spans {
	var owned, settled []trouble.Span
	for _, o := range r.Owned {
		owned = append(owned, trouble.Span{From: o.From, To: r.OwnedUntil(o)})
	}
	excused := exemptSpans(r)
	for _, s := range trouble.Union(owned) {
		if s.From > r.ManagerReady { // it has taken over
			s.From += r.Bounds().Regain(1)
		}
		settled = append(settled, excused.Without(s)...)
	}
	return settled
}

// answeredAsStandby reports whether an instance answered several probes while it owned nothing and another instance did.
func answeredAsStandby(r *record.Record, all []*record.Record) bool {
	owns := func(one *record.Record, p record.Probe) bool {
		return slices.ContainsFunc(one.Owned, func(o record.Ownership) bool { return o.From <= p.To && p.From <= one.OwnedUntil(o) })
	}
	answers := 0
	for _, p := range r.Probes {
		deposed := slices.ContainsFunc(r.Owned, func(o record.Ownership) bool { return o.From <= p.To }) // it may answer for a while
		if succeeded(p) && !deposed && slices.ContainsFunc(all, func(other *record.Record) bool { return owns(other, p) }) {
			answers++
		}
	}
	return answers >= FailureThreshold
}
