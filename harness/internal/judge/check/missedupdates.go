package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// A gap is a series of updates that one watch skipped, and that the manager did not fetch in time by reading the keys again.
type gap struct {
	start   delivery.Start // the start of the watch that skipped the updates; zero if no watch began after them
	updates []record.Commit
	at, to  time.Duration // when the first update became overdue, and until when it stayed missing
}

// judgeDeliveries judges a manager without a view. If one of its watches skipped an update, the manager must read the key again before that
// update exceeds the staleness limit. wrong holds the violations of other rules, which are included in the result.
func (o NothingLost) judgeDeliveries(m *manager, wrong []violation) []record.Verdict {
	if len(wrong) == 0 && (!m.followsFrom(0) || m.stoppedFollowing()) {
		return only(skipped(o, "the client followed no key that could be updated"))
	}
	for _, t := range m.tenures {
		for _, g := range t.gaps() {
			wrong = append(wrong, violation{
				rule:    rule.MissedUpdates,
				cluster: t.cluster, at: g.at, text: g.describe(m), situation: m.Situation(t.cluster, g.updates[0].At),
				period: &record.Violation{Cluster: t.cluster, From: g.at, To: g.to, What: "missed updates"},
				topic:  record.Topic{Key: g.updates[0].Key, Since: g.updates[0].At},
			})
		}
	}
	if len(wrong) == 0 {
		return only(passed(o, "no update of %s was skipped", m.followedRanges()))
	}
	return byRule(o, m, wrong)
}

func (t *tenure) gaps() (gaps []gap) {
	log := t.DeliveryLog(t.cluster)
	if log == nil {
		return nil
	}
	deliveries := log.Deliveries(t.To, func() disruption.Spans { return t.disrupted })
	for i := range t.Commits {
		c := &t.Commits[i]
		if c.Cluster != t.cluster || c.Begun < t.From || c.Revision == 0 {
			continue
		}
		write := writeOf(*c)
		from, to, ok := deliveries.Skipped(write)
		if !ok {
			continue
		}
		for _, r := range t.Restores {
			if r.Cluster == t.cluster && r.At >= c.At {
				to = min(to, r.At) // the restore undid the update, so the manager no longer needs it
			}
		}
		// Allow the steady-state limit after the skip, because a correct manager may open its watch first and read the keys afterwards.
		missing, f := segment{
			from: from + t.Bounds().SteadyStateLimit(), to: min(to, t.To), since: c.At, what: (*missingUpdate)(c),
		}, limitCheck{}
		if f.add(t, []segment{missing}, t.checkedLimit); f.violations == 0 {
			continue
		}
		start, _ := log.StartAfter(write)
		if same := slices.IndexFunc(gaps, func(g gap) bool { return g.start == start }); same >= 0 {
			gaps[same].updates = append(gaps[same].updates, *c)
		} else {
			gaps = append(gaps, gap{start, []record.Commit{*c}, f.worst.at, missing.to})
		}
	}
	return gaps
}

func (g gap) describe(m *manager) string {
	first, last := g.updates[0], g.updates[len(g.updates)-1]
	revisions := fmt.Sprintf("revisions %d to %d", first.Revision, last.Revision)
	if first.Revision == last.Revision {
		revisions = fmt.Sprintf("revision %d", first.Revision)
	}
	text := fmt.Sprintf("missed updates: it did not get %s of %s, committed from %s on",
		revisions, format.Value(first.Key), record.Stamp(first.At))
	if g.start != (delivery.Start{}) {
		text += fmt.Sprintf("\nits new watch of %s began at revision %d, at %s", g.start.Range, g.start.Revision, record.Stamp(g.start.At))
		if g.start.FromNow {
			text += ", since it asked for no start revision"
		}
	}
	return text + fmt.Sprintf("\nit received later events, but had not read the key again until %s", m.formatTime(g.to))
}

func writeOf(c record.Commit) delivery.Write {
	return delivery.Write{Key: c.Key, Revision: c.Revision, Begun: c.Begun}
}

// needs implements [needer]. If a view lacks an update, or a watch has skipped one, it keeps the run going until the manager has the update
// or the update counts as lost.
func (NothingLost) needs(m *manager, w Wait) (needs []Need) {
	b := m.Bounds()
	for _, t := range m.openTenures(w.Cluster) {
		switch {
		case w.Stage == StageValues:
			lost := t.Deadline(t.cluster, w.From) + b.SteadyStateLimit() + 2*disruption.ControlTimeout(m.Timing)
			until := min(lost, t.recoveryDeadline(w)+b.Overtime())
			needs = append(needs, Need{What: "every update to be shown", Until: until, Fixed: true})
		case w.Stage == StageEnd && t.lacksSkippedUpdate():
			needs = append(needs, Need{
				What: "a skipped update to be read", Until: t.recoveryDeadline(w) + b.SteadyStateLimit() + b.Attach(),
			})
		}
	}
	return needs
}

// lacksSkippedUpdate reports whether a manager without a view lacks an update that one of its watches has skipped.
func (t *tenure) lacksSkippedUpdate() bool {
	log := t.DeliveryLog(t.cluster)
	if !t.Viewless || log == nil {
		return false
	}
	deliveries, history := log.Deliveries(t.End, func() disruption.Spans { return t.disrupted }), t.History(t.cluster, t.End)
	return slices.ContainsFunc(t.Commits, func(c record.Commit) bool {
		if c.Cluster != t.cluster || c.Begun < t.From || c.History != history || c.Revision == 0 {
			return false
		}
		_, until, skipped := deliveries.Skipped(writeOf(c))
		return skipped && until == delivery.Never
	})
}
