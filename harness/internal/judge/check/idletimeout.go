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

// IdleTimeout requires that a manager's idle timeout fires when a watch has been silent for that long, and at no other time. The manager
// reports that its timeout has fired by setting an error on its view that names the timeout. All times are checked with a tolerance of
// [bound.Bounds.IdleLate].
//
// Every report must be justified:
//
//   - It must name the timeout that the manager declared.
//   - It must not be early. Some watch must have been silent for that long, as seen from the manager's end of the connection.
//   - During that time, a fault must have been active, or the manager must have been reconnecting after one. A watch on a healthy cluster
//     is silent only if the manager fails to request progress, so a timeout there is a false alarm.
//
// Conversely, if a fault keeps a watch silent for the whole timeout, the manager must report it, unless it has already abandoned the watch.
// Some events may restart the manager's timer, and so postpone the report; see lastheard.go. A manager that cannot report timeouts sets
// [bound.Manager.IdleUnreported], and must end the watch in time instead.
//
// A watch that the manager uses to wait for a lock is exempt, because it does not feed the view.
type IdleTimeout struct{}

// Name is "idle timeout".
func (IdleTimeout) Name() string { return rule.IdleTimeout }

// judge compares the reports with the periods in which watches were silent.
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

	var reports []record.ViewError
	for _, t := range m.tenures {
		violations = append(violations, t.unreportedFalseTimeouts()...)
		for _, e := range t.Errors {
			if e.Idle > 0 && t.covers(e.Cluster, e.At) {
				reports = append(reports, e)
				violations = append(violations, t.falseTimeout(e)...)
			}
		}
	}

	switch {
	case len(violations) > 0:
		return byRule(o, m, violations)
	case watches == 0:
		return only(skipped(o, "the manager had no watch"))
	case len(reports) > 0:
		return only(o.validReportsVerdict(m, reports))
	case untested != "":
		v := skipped(o, untested)
		v.Rule = rule.Untested
		return only(v)
	case m.Timing.IdleUnreported:
		return only(o.endedSilentWatch(m, watches))
	}
	return only(passed(o, "none reported, none due, on %s", format.Plural(watches, "watch", "watches")))
}

// endedSilentWatch returns the passed verdict for a manager that sets IdleUnreported. The verdict states how long a watch had been silent
// when the manager first ended one during a fault. A silence shorter than half of the timeout does not count, since the manager then had
// another reason to end the watch.
func (o IdleTimeout) endedSilentWatch(m *manager, watches int) record.Verdict {
	for _, t := range m.tenures {
		log := t.DeliveryLog(t.cluster)
		if log == nil {
			continue
		}

		for _, w := range log.Watches {
			silence := span{From: w.SilentSince(w.Closed), To: w.Closed}
			duringFault := t.From < silence.To && silence.To < t.To && t.faults.Overlaps(silence)
			timedOut := w.Cancelled && silence.Length() >= t.Timing.IdleTimeout/2
			if duringFault && timedOut && !t.IsLockWatch(record.Watch{Key: w.Key}) {
				v := passed(o, "ended its watch after %s of silence, with %s declared",
					brief(silence.Length()), brief(m.Timing.IdleTimeout))
				v.Rule = rule.TimeoutFired
				return v
			}
		}
	}
	return passed(o, "none missed during a fault, on %s", format.Plural(watches, "watch", "watches"))
}

// validReportsVerdict returns the verdict for a manager that reported idle timeouts, none of which broke a rule. The verdict is "not
// tested" if the silence before the first report does not match the timeout, because the harness then cannot tell when the timer started.
func (o IdleTimeout) validReportsVerdict(m *manager, reports []record.ViewError) record.Verdict {
	first := slices.MinFunc(reports, func(a, b record.ViewError) int { return cmp.Compare(a.At, b.At) })
	silence, ok := SilenceBefore(m.Record, first)
	if !ok {
		return passed(o, "%d reported, each during a fault", len(reports))
	}

	if !IsTimeout(m.Record, silence) {
		v := skipped(o, fmt.Sprintf("whether its idle timeout fires in time: it fired at %s, "+
			"but a reconnect, an error, a delay or a new watch leaves open when its timer had started", record.Stamp(first.At)))
		v.Rule = rule.Untested
		return v
	}

	v := passed(o, "fired after %s of silence, with %s declared", brief(silence), brief(m.Timing.IdleTimeout))
	if len(reports) > 1 {
		v.Evidence += fmt.Sprintf(" (the first of %d reports)", len(reports))
	}
	v.Rule = rule.TimeoutFired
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

// unreportedFalseTimeouts finds the false alarms of a manager that sets IdleUnreported. Such a manager reports nothing, so a false alarm is
// a watch that it cancelled on a healthy cluster after one idle timeout of silence. A watch cancelled at any other time is not a violation,
// because a manager may simply reopen its watches periodically.
func (t *tenure) unreportedFalseTimeouts() (violations []violation) {
	log := t.DeliveryLog(t.cluster)
	if !t.Timing.IdleUnreported || log == nil || len(t.Restores) > 0 {
		return nil
	}

	for _, w := range log.Watches {
		silence := span{From: w.SilentSince(w.Closed), To: w.Closed}
		timedOut := w.Cancelled && (silence.Length()-t.Timing.IdleTimeout).Abs() <= t.Bounds().IdleLate()
		wasCalm := t.From <= silence.From && silence.To < t.To && !t.faults.Overlaps(silence)
		if timedOut && wasCalm && !t.IsLockWatch(record.Watch{Key: w.Key}) {
			text := fmt.Sprintf("at %s the manager ended its watch of %s after %s of silence, but no fault was in force: a false alarm",
				record.Stamp(w.Closed), w.Range, brief(silence.Length()))
			violations = append(violations, violation{rule: rule.FalseTimeout, cluster: t.cluster, at: w.Closed, text: text})
		}
	}
	return violations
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
