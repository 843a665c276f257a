package check

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// This file judges entries that a view showed and then dropped, although they still existed in etcd. The age of such an entry counts from
// the drop. It is reported under its own name, stayed-away, so that a user who accepts that failure still learns of updates that the
// view never showed, and vice versa.

// drops returns a segment for each period in which the view lacked an entry that it had shown before and that still existed in etcd.
func (t *tenure) drops() (all []segment) {
	h := newHistory(t)
	open := map[record.Subject]int{}
	for _, v := range h.views() {
		for _, ch := range v.Changes {
			if i, ok := open[ch.Subject]; ok {
				all[i].to = min(all[i].to, v.At)
				delete(open, ch.Subject)
			}

			dropped := h.isDrop(v.At, ch)
			h.apply(v.At, ch)
			if !dropped {
				continue
			}
			if had, _ := h.newest(&ch.Subject, v.At); had.Value != "" {
				open[ch.Subject] = len(all)
				all = append(all, segment{from: v.At, since: v.At, to: h.nextDeletion(ch.Subject, v.At), what: (*missingUpdate)(&had)})
			}
		}
	}
	return all
}

// nextDeletion returns when the subject's first deletion after the given time began, or the end of the tenure if there is no such deletion.
func (h *history) nextDeletion(s record.Subject, after time.Duration) time.Duration {
	for _, u := range h.updates[s] {
		if u.Value == "" && u.At > after {
			return min(u.Begun, h.To)
		}
	}
	return h.To
}

// judgeDrops returns a failed verdict if the view dropped an entry, and lacked it for longer than the staleness limit.
func (o Freshness) judgeDrops(m *manager) []record.Verdict {
	// In an external cluster the harness may learn of a deletion late, and would mistake it for a drop.
	if m.Beside > 0 {
		return nil
	}

	var drops limitCheck
	for _, t := range m.tenures {
		for _, s := range t.drops() {
			drops.add(t, []segment{s}, t.checkedLimit)
		}
	}
	if drops.violations == 0 {
		return nil
	}

	l := drops.worst
	v := failed(o, rule.StayedAway, l.cluster, l.at,
		"the view of %s lacked a fact for %s, %s more than allowed\nfrom %s to %s it lacked %s, which it had shown before%s",
		l.cluster, l.formatLength(), l.formatExcess(), record.Stamp(l.from), m.formatTime(l.to),
		formatCommit(record.Commit(*l.what.(*missingUpdate))), drops.countLine())
	v.Excess = l.excess
	v.Violations = drops.periods
	v.Topic = m.subjectTopic(l.cluster, l.what.(*missingUpdate).Subject, l.from)
	return only(v)
}
