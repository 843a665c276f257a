package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Honesty requires that a manager responds promptly when the harness reads its view, and reports the health of that view truthfully:
//
//   - The View method neither blocks for longer than [bound.Bounds.Look] nor panics.
//   - A view that claims to be up to date does not exceed its staleness limit; see [record.Record.Allowed]. During an outage, the limit
//     for that claim is [bound.Bounds.CutOff].
//   - A view that is fresh, on a healthy cluster, does not claim to be out of date for longer than [bound.Bounds.FaultEstimate].
type Honesty struct{}

// Name is "honesty".
func (Honesty) Name() string { return rule.Honesty }

// judge reports the calls of View that blocked or panicked, and the health reports that were false.
func (o Honesty) judge(m *manager) []record.Verdict {
	var missed, alarms []violation
	claimed := false
	for _, t := range m.tenures {
		periods := t.healthPeriods()
		if t.viewFailed || !slices.ContainsFunc(periods, func(s healthPeriod) bool { return s.health != record.SaysNothing }) {
			continue
		}
		claimed = true
		missed = append(missed, t.falseHealthy(periods)...)
		alarms = append(alarms, t.falseUnhealthy(periods)...)
	}

	failures := slices.Concat(o.badCalls(m), byRule(o, m, missed), byRule(o, m, alarms))
	switch {
	case len(failures) > 0:
		return failures
	case len(m.tenures) == 0:
		return only(skipped(o, "the manager never had a cluster"))
	case !claimed:
		return only(passed(o, "every call of View answered within %v; the manager does not report its health", m.Bounds().Look()))
	}
	return only(passed(o, "every call of View answered within %v, and no stale view claimed to be up to date", m.Bounds().Look()))
}

// badCalls returns a failed verdict for each rule that calls into the manager violated, for example by panicking or by blocking.
func (o Honesty) badCalls(m *manager) (failures []record.Verdict) {
	for rest := slices.Clone(m.Answers); len(rest) > 0; {
		first := rest[0]
		before := len(rest)
		rest = slices.DeleteFunc(rest, func(a record.Answer) bool { return a.Rule == first.Rule })
		evidence := describeBadCalls(m, first, before-len(rest))
		failures = append(failures, failed(o, cmp.Or(first.Rule, rule.BadAnswer), first.Cluster, first.At, "%s", evidence))
	}
	return failures
}

func describeBadCalls(m *manager, first record.Answer, n int) string {
	evidence := fmt.Sprintf("at %s: %s", record.Stamp(first.At), first.Problem)
	if first.Cluster != "" {
		evidence = fmt.Sprintf("%s: %s\n%s", first.Cluster, evidence, m.Situation(first.Cluster, first.At))
	}
	if n > 1 {
		evidence += fmt.Sprintf("\nthis is the first of %d such answers", n)
	}
	return evidence
}

// healthPeriod is a period in which the manager's health report did not change.
type healthPeriod struct {
	span
	health record.Said
}

func (t *tenure) healthPeriods() []healthPeriod {
	all := []healthPeriod{{span: t.span}}
	for _, h := range t.Healths {
		if h.Cluster == t.cluster && t.From <= h.At && h.At < t.To {
			all[len(all)-1].To = h.At
			all = append(all, healthPeriod{span{From: h.At, To: t.To}, h.Said})
		}
	}
	return all
}

// falseHealthy returns the periods in which the view claimed to be up to date after the manager should have noticed that it was stale.
func (t *tenure) falseHealthy(all []healthPeriod) (wrong []violation) {
	for _, wait := range t.segmentsByUpdate() {
		if wait[0].zero {
			continue
		}
		for _, one := range all {
			period := span{From: max(wait[0].since, one.From), To: min(wait[len(wait)-1].to, one.To)}
			at, _, ok := t.noticeDeadline(wait[0].since, period)
			if !ok || one.health != record.SaysUpToDate {
				continue
			}
			due, limit, _ := t.noticeDeadline(wait[0].since, span{From: wait[0].since, To: period.To})
			wrong = append(wrong, violation{
				rule: rule.FalseClaim, cluster: t.cluster, at: at, excess: period.To - period.From, text: fmt.Sprintf(
					"from %s to %s the view claimed to be up to date, but %s; it had until %s to notice (%s allowed: %s)",
					record.Stamp(period.From), t.formatTime(period.To), wait[0].what, record.Stamp(due), brief(limit.Max), limit.Why),
			})
		}
	}
	return wrong
}

// noticeDeadline returns the first time in during at which the manager must have noticed that its view has lacked an update from since on.
// It also returns the limit that applies then, or false if there is no such time.
func (t *tenure) noticeDeadline(since time.Duration, during span) (time.Duration, record.Limit, bool) {
	for _, l := range t.limits {
		if l.Any && l.Of != record.Outage {
			continue
		}
		// The view may be stale during an outage, but the manager must still notice in time that it is cut off from all members.
		if l.Any {
			l.Max, l.Why = t.Bounds().CutOff(), "cut off, since "+l.Why
		}
		if at := max(during.From, l.From, since+l.Max); at < min(during.To, l.To) {
			return at, l, true
		}
	}
	return 0, record.Limit{}, false
}

// falseUnhealthy returns a violation for each period longer than [bound.Bounds.FaultEstimate] in which the view claimed to be out of date,
// although it was fresh and the manager was not recovering. Periods in which only one member answered are exempt, because the manager could
// not verify its watch against a second member.
func (t *tenure) falseUnhealthy(all []healthPeriod) (wrong []violation) {
	reasons := slices.Concat(t.startingOrRecovering, t.times.OneMemberLeft())
	for _, s := range t.segments() {
		if !s.zero && s.to-s.since > t.Bounds().DeliveryTime() {
			reasons = append(reasons, span{From: s.from, To: s.to})
		}
	}
	for _, one := range all {
		if one.health != record.SaysOutOfDate {
			continue
		}
		for _, calm := range disruption.Union(reasons).Without(one.span) {
			if calm.To-calm.From > t.Bounds().FaultEstimate() {
				wrong = append(wrong, violation{
					rule: rule.NeedlessDoubt, cluster: t.cluster, at: calm.To, excess: calm.To - calm.From, text: fmt.Sprintf(
						"from %s to %s the view claimed to be out of date, although it was fresh and nothing was wrong",
						record.Stamp(calm.From), t.formatTime(calm.To)),
				})
			}
		}
	}
	return wrong
}
