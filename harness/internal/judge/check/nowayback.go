package check

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// NoWayBack requires that a view never goes back in time: its revision never falls, and no entry returns to an older value. A restore from
// a backup is the exception. The revision may then fall once, and each entry may return to the backup's value, but must not show a value
// from before the restore after that.
//
// Each tenure is judged separately. Values that were never written are left to [NothingLost].
type NoWayBack struct{}

// Name is "no way back".
func (NoWayBack) Name() string { return rule.NoWayBack }

// judge compares each view of every tenure with the views before it.
func (o NoWayBack) judge(m *manager) []record.Verdict {
	views := 0
	var wrong []violation
	for _, t := range m.tenures {
		h := newHistory(t)
		for _, v := range h.views() {
			views++
			h.applyRestart(v)
			if before := h.applyRevision(v); before > 0 {
				wrong = append(wrong, h.rollback(v, nil, strconv.FormatInt(before, 10), strconv.FormatInt(v.Revision, 10)))
			}

			// If this view wrongly drops an entry, which NothingLost reports, the manager may have cleared its whole cache. Other entries
			// that vanish with it then do not prove that the manager has seen their deletion.
			emptied := slices.ContainsFunc(v.Changes, func(ch record.Change) bool { return h.isDrop(v.At, ch) })
			for _, ch := range v.Changes {
				if emptied && ch.Value == "" { // hide the entry, but do not advance its position
					h.visible[ch.Subject] = ""
					continue
				}
				wrong = append(wrong, h.checkRollback(v, ch)...)
			}
		}
	}
	switch {
	case views == 0:
		return only(skipped(o, "no view was shown"))
	case len(wrong) > 0:
		return byRule(o, m, wrong)
	}
	return only(passed(o, "%s in order", format.Plural(views, "view", "views")))
}

// rollback returns the violation for a view in which the value of s went back from one value to another. If s is nil, the revision went
// back. The text also states what etcd contained at that time.
func (h *history) rollback(v record.View, s *record.Subject, from, to string) violation {
	what, topic := "the revision", record.Topic{}
	if s != nil {
		what, topic = s.String(), h.subjectTopic(v.Cluster, *s, v.At)
	}
	held := "etcd had no update yet"
	if c, ok := h.newest(s, v.At); ok {
		held = etcdHad(c)
	}
	return violation{rule: rule.WentBack, cluster: v.Cluster, at: v.At, topic: topic, text: fmt.Sprintf(
		"%s, but in the view %s went back from %s to %s at %s", held, what, from, to, record.Stamp(v.At))}
}

// checkRollback applies a change of a view to the history, and returns a violation if the subject went back in time.
func (h *history) checkRollback(v record.View, ch record.Change) []violation {
	before, now := cmp.Or(h.visible[ch.Subject], "none"), format.Value(ch.Value)
	if h.apply(v.At, ch) != matchOlder || ch.Value == "" {
		return nil
	}
	// The values of this kind only increase, so printing the two numbers is enough to show which one is older.
	if k, _ := h.Kind(ch.Subject.Kind); k.Rising {
		before = h.updates[ch.Subject][h.position[ch.Subject]].Value
	} else {
		now += ", an older value,"
	}
	return []violation{h.rollback(v, &ch.Subject, format.Value(before), now)}
}
