package oracle

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/stormwatch/stormwatch/harness/internal/shown"
	"github.com/stormwatch/stormwatch/harness/record"
)

// NoWayBack requires that a view never goes back in time: its revision never falls, and no subject shows an older value again. After a
// restore from a backup, the revision may fall once, and each subject may return once to the backup's value, but not to values from before
// the restore afterwards. Each tenure is judged separately. [NothingLost] judges values that were never written.
type NoWayBack struct{}

// Name is "no way back".
func (NoWayBack) Name() string { return "no way back" }

// judge compares each view of every tenure with the views before it.
func (o NoWayBack) judge(m *manager) record.Verdict {
	looked := 0
	var wrong []violation
	for _, t := range m.tenures {
		h := newHistory(t)
		for _, v := range h.views() {
			looked++
			if before := h.enter(v); before > 0 {
				wrong = append(wrong, h.setback(v, nil, strconv.FormatInt(before, 10), strconv.FormatInt(v.Revision, 10)))
			}
			for _, ch := range v.Changes {
				wrong = append(wrong, h.setbacks(v, ch)...)
			}
		}
	}
	switch {
	case looked == 0:
		return notAsked(o, "no view was shown")
	case len(wrong) > 0:
		return worstOf(o, m, wrong)
	}
	return passed(o, "%s in order", shown.Plural(looked, "view", "views"))
}

// setback describes the rollback of a subject's value, or of the revision if s is nil, and what the ledger held at that instant.
func (h *history) setback(v record.View, s *record.Subject, from, to string) violation {
	what := "the revision"
	if s != nil {
		what = s.String()
	}
	held := "etcd had no update yet"
	if c, ok := h.newest(s, v.At); ok {
		held = "the newest update in etcd was " + update(c)
	}
	return violation{rule: "went back", cluster: v.Cluster, at: v.At, text: fmt.Sprintf("%s went back from %s to %s at %s; %s",
		what, from, to, record.Stamp(v.At), held)}
}

// setbacks applies a change of a view to the history, and returns a violation if the subject went back in time.
func (h *history) setbacks(v record.View, ch record.Change) []violation {
	before, now := cmp.Or(h.shown[ch.Subject], "none"), shown.Value(ch.Value)
	if h.show(v.At, ch) != older || ch.Value == "" {
		return nil
	}
	if k, _ := h.Kind(ch.Subject.Kind); k.Rising { // the numbers say which is older
		before = h.updates[ch.Subject][h.reached[ch.Subject]].Value
	} else {
		now += ", an older value,"
	}
	return []violation{h.setback(v, &ch.Subject, shown.Value(before), now)}
}
