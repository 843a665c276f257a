package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// IdleTimeout requires that a manager's idle timeout fires when a watch has been silent for that long, and at no other time. The timeout
// has fired if the manager ends the silent watch, which its traffic shows; see idletimers.go. A manager may also report the timeout, by
// setting an error on its view that names the timeout. It must do so if it keeps the watch. All times are checked with a tolerance of
// [bound.Bounds.IdleLate].
//
// If a fault keeps a watch silent for the whole timeout, the timeout must fire. Some events may restart the manager's timer, and so
// postpone that; see lastheard.go. Conversely, every report must be justified:
//
//   - It must name the timeout that the manager declared.
//   - It must not be early. Some watch must have been silent for that long, as seen from the manager's end of the connection.
//   - During that time, a fault must have been active, or the manager must have been reconnecting after one. A watch on a healthy cluster
//     is silent only if the manager fails to request progress, so a timeout there is a false alarm.
//
// The last two rules also apply to a timer that shows only in the traffic.
//
// A watch that the manager uses to wait for a lock is exempt, because it does not feed the view.
type IdleTimeout struct{}

// Name is "idle timeout".
func (IdleTimeout) Name() string { return rule.IdleTimeout }

// judge compares the reports and the ends of watches with the periods in which watches were silent.
func (o IdleTimeout) judge(m *manager) []record.Verdict {
	if m.Timing.IdleTimeout == 0 {
		return only(o.undeclaredVerdict(m))
	}

	var violations []violation
	var untested string
	watches := 0
	for _, w := range m.Watches {
		if m.IsLockWatch(w) {
			continue
		}
		watches++
		missed, why := missedTimeout(m, w)
		violations = append(violations, missed...)
		untested = cmp.Or(untested, why)
	}

	reports := m.idleReports()
	for _, t := range m.tenures {
		violations = slices.Concat(violations, t.falseTimeouts(), t.falseTimers())
		for _, e := range reports {
			if t.covers(e.Cluster, e.At) {
				violations = append(violations, t.falseTimeout(e)...)
			}
		}
	}

	switch {
	case len(violations) > 0:
		return byRule(o, m, violations)
	case watches == 0:
		return only(skipped(o, "the manager had no watch"))
	}

	fired, hasFired := m.firedAfter()
	switch {
	case hasFired:
		v := passed(o, "fired after %s of silence, with %s declared", brief(fired), brief(m.Timing.IdleTimeout))
		if len(reports) > 1 {
			v.Evidence += fmt.Sprintf(" (the first of %d reports)", len(reports))
		}
		v.Rule = rule.TimeoutFired
		return only(v)
	case len(reports) > 0:
		return only(o.unmeasuredReportsVerdict(m, reports))
	case untested != "":
		v := skipped(o, untested)
		v.Rule = rule.Untested
		return only(v)
	}
	return only(passed(o, "none missed during a fault, on %s", format.Plural(watches, "watch", "watches")))
}

// idleReports returns the idle timeouts that the manager has reported, in chronological order.
func (m *manager) idleReports() (reports []record.ViewError) {
	for _, e := range m.Errors {
		if e.Idle > 0 && slices.ContainsFunc(m.tenures, func(t *tenure) bool { return t.covers(e.Cluster, e.At) }) {
			reports = append(reports, e)
		}
	}
	return reports
}

// firedAfter returns after how long a silence the manager's idle timeout first fired during a fault. It returns false if the timeout never
// fired, or if the record does not show when its timer had started.
func (m *manager) firedAfter() (silence time.Duration, ok bool) {
	if reports := m.idleReports(); len(reports) > 0 {
		silence, ok = SilenceBefore(m.Record, reports[0])
		if !ok || !IsTimeout(m.Record, silence) {
			return 0, false
		}
		return silence, true
	}

	for _, t := range m.tenures {
		for _, c := range cancellations(viewWatches(m.Record, t.cluster), span{From: t.From, To: t.To - 1}) {
			if c.isTimeout(m.Record) && t.faults.Overlaps(span{From: c.Closed - c.silence, To: c.Closed}) {
				return c.silence, true
			}
		}
	}
	return 0, false
}

// unmeasuredReportsVerdict returns the verdict for a manager whose reports broke no rule, but do not show how long its timer runs.
func (o IdleTimeout) unmeasuredReportsVerdict(m *manager, reports []record.ViewError) record.Verdict {
	if _, hadWatch := SilenceBefore(m.Record, reports[0]); !hadWatch {
		return passed(o, "%d reported, each during a fault", len(reports))
	}

	v := skipped(o, fmt.Sprintf("whether its idle timeout fires in time: it fired at %s, "+
		"but a reconnect, an error, a delay or a new watch leaves open when its timer had started", record.Stamp(reports[0].At)))
	v.Rule = rule.Untested
	return v
}

// undeclaredVerdict returns the verdict for a manager that declares no idle timeout.
func (o IdleTimeout) undeclaredVerdict(m *manager) record.Verdict {
	i := slices.IndexFunc(m.Errors, func(e record.ViewError) bool { return e.Idle > 0 })
	if i < 0 {
		return skipped(o, "the manager has no idle timeout")
	}
	v := skipped(o, fmt.Sprintf("it reports an idle timeout of %s; set that as IdleTimeout in its candidate's Timing", m.Errors[i].Idle))
	v.Rule = rule.Untested
	return v
}

// falseTimeout returns a violation if the report e is not justified: it names the wrong timeout, it came too early, or the cluster was
// healthy.
func (t *tenure) falseTimeout(e record.ViewError) []violation {
	text := fmt.Sprintf("at %s the manager said that %s had passed without an answer, ", record.Stamp(e.At), brief(e.Idle))
	declared := t.Timing.IdleTimeout
	silent, watched := t.longestSilence(e.At)
	var trigger string
	switch recent := (span{From: e.At - declared, To: e.At}); {
	case e.Idle != declared:
		text += "but its idle timeout is " + brief(declared)
	case watched && silent < declared-t.Bounds().IdleLate():
		text += fmt.Sprintf("but no watch had been silent for more than %s: its idle timeout fired early", brief(silent))
		return []violation{{rule: rule.FalseTimeout, cluster: t.cluster, at: e.At, text: text}}
	case e.At-declared < t.From:
		text += "but it only got the cluster at " + record.Stamp(t.From)
	case !t.faults.Overlaps(recent) && !t.wasReconnecting(recent):
		text += "but no fault was in force: a false alarm"
		trigger = rule.QuietCluster
	default:
		return nil
	}
	i := slices.IndexFunc(t.Watches, func(w record.Watch) bool {
		return w.Ahead && w.Cluster == t.cluster && between(e.At, w.Opened, t.Ended(w.Closed)+t.Bounds().IdleLate())
	})
	if i >= 0 && t.History(t.cluster, t.Watches[i].Opened) > 0 {
		return nil // after a restore, a watch may start at a revision that no member has reached, and is then rightly silent
	} else if i >= 0 && !t.DeliveryLog(t.cluster).HasOtherWrite(t.Watches[i].Opened, e.At) {
		text += fmt.Sprintf(". Note that %s began ahead of its member's revision, and until the member catches up, etcd answers no "+
			"progress request on it", describeWatch(t.Watches[i]))
	}
	return []violation{{rule: rule.FalseTimeout, trigger: trigger, cluster: t.cluster, at: e.At, text: text}}
}

// wasReconnecting reports whether the manager may have been reconnecting during the period. That is the case if it may still have been
// recovering from a fault, and none of its watches was open for the whole period.
func (t *tenure) wasReconnecting(during span) bool {
	late := t.Bounds().IdleLate()
	wasServed := slices.ContainsFunc(t.Watches, func(w record.Watch) bool {
		return w.Cluster == t.cluster && w.Opened <= during.From+late && during.To-late <= t.Ended(w.Closed)
	})
	return !wasServed && t.recovering.Overlaps(during)
}

// longestSilence returns the longest time for which any of the manager's watches had been silent when the harness saw a report, at the time
// seen. It returns false if the manager had no watch then. The timer may have fired up to IdleLate before the harness saw the report, so
// responses that arrived in that interval are ignored.
func (t *tenure) longestSilence(seen time.Duration) (longest time.Duration, watched bool) {
	log := t.DeliveryLog(t.cluster)
	if log == nil {
		return 0, false
	}

	fired := seen - t.Bounds().IdleLate()
	for _, w := range log.Watches {
		if w.Requested > fired || t.IsLockWatch(record.Watch{Key: w.Key}) {
			continue
		}

		// A reset breaks a stream at the very start of the fault, and a span excludes its start. So test the next nanosecond too.
		broken := t.disrupted.Contains(w.Closed) || t.disrupted.Contains(w.Closed+time.Nanosecond)
		dropped := w.Closed < fired && !broken // no fault closed the watch, so the manager no longer needed it
		if dropped || log.IsReplaced(w, fired) {
			continue
		}
		longest = max(longest, seen-w.SilentSince(fired))
		watched = true
	}
	return longest, watched
}
