package check

import (
	"fmt"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// NothingLost requires that a view shows what was committed, and nothing else. The rules are:
//
//   - Every value in the view comes from an update that had begun by then. The view may show a value before its writer has the response.
//   - An entry disappears from the view, however briefly, only if it was deleted. Likewise, once the manager has shown a view of a
//     cluster, it does not report that it does not manage that cluster.
//   - A view that claims a revision shows every update up to that revision, or later ones, and that revision already exists in etcd.
//     Entries of one kind that a transaction updated together appear together. If a view claims no revision, or a member withheld
//     events, [Freshness] still requires that the updates appear soon.
//   - When the manager is closed, the view shows the latest commit of each entry. An update that is still within the staleness limit may
//     be missing. A view that exceeds the limit is left to [Freshness].
//   - A manager without a view does not skip updates. If a watch omits an event and delivers later ones, the manager reads the key again.
//   - The manager does not overwrite another client's update in etcd by writing back a value that it read earlier, without a comparison.
//
// Each tenure is judged separately. After a restore from a backup, a view that still claims a revision from before the restore is compared
// with the commits from before the restore.
type NothingLost struct{}

// Name is "nothing lost".
func (NothingLost) Name() string { return rule.NothingLost }

// judge compares the views with the commits.
func (o NothingLost) judge(m *manager) []record.Verdict {
	var wrong []violation
	for _, t := range m.tenures {
		wrong = append(wrong, t.overwrites()...)
	}
	if m.Viewless && len(m.Kinds) > 0 {
		return o.judgeDeliveries(m, wrong)
	}
	views, claimed := 0, false
	for _, t := range m.tenures {
		h := newHistory(t)
		for _, v := range h.views() {
			views++
			claimed = claimed || v.Revision > 0
			h.applyRevision(v)
			wrong = append(wrong, h.checkView(v)...)
		}
		wrong = append(wrong, h.lostUpdates()...)
	}
	switch {
	case len(wrong) > 0:
		return byRule(o, m, wrong)
	case views == 0:
		return only(skipped(o, "no view was shown"))
	case !claimed:
		v := passed(o, "%s as committed; atomicity not checked: the manager reports no revision", format.Plural(views, "view", "views"))
		v.Rule = rule.NoRevision
		return only(v)
	}
	return only(passed(o, "%s as committed", format.Plural(views, "view", "views")))
}

// checkView applies a view to the history, and returns a violation for each way in which the view contradicts the commits.
func (h *history) checkView(v record.View) []violation {
	var wrong []violation
	violated := func(name, format string, args ...any) {
		wrong = append(wrong, violation{rule: name, cluster: v.Cluster, at: v.At, text: fmt.Sprintf(format, args...)})
	}
	restarted := h.applyRestart(v)
	var vanished []string
	var topic record.Topic
	for _, ch := range v.Changes {
		before := h.visible[ch.Subject]
		dropped := h.isDrop(v.At, ch)
		switch m := h.apply(v.At, ch); {
		case dropped && !restarted:
			vanished = append(vanished, record.Change{Subject: ch.Subject, Value: before}.String())
			if topic.Key == "" {
				topic = h.subjectTopic(v.Cluster, ch.Subject, v.At)
			}
		case ch.Value == "":
		case m == matchTooEarly:
			violated(rule.ShownTooEarly,
				"etcd did not have %s yet, but the view showed it at %s, before its writer had begun", ch, record.Stamp(v.At))
		case m == matchUnknown && !h.uncertainSpans().Contains(v.At):
			violated(rule.NeverCommitted, "etcd never had %s, but the view showed it at %s", ch, record.Stamp(v.At))
		}
	}
	switch {
	case v.Absent:
		violated(rule.ClusterAbsent, "at %s the manager said that it does not manage the cluster that it was given", record.Stamp(v.At))
	case len(vanished) > 0:
		violated(rule.Vanished, "etcd had not deleted %s, but it vanished from the view at %s%s", vanished[0], record.Stamp(v.At),
			describeOthers(vanished[1:]))
		wrong[len(wrong)-1].topic = topic
	}
	if v.Revision == 0 || len(vanished) > 0 {
		return wrong
	}
	if contradiction, topic := h.contradiction(v); contradiction != "" {
		violated(rule.WrongRevision, "%s", contradiction)
		wrong[len(wrong)-1].topic = topic
	} else if one, other, found := h.splitTransaction(v); found {
		violated(rule.SplitTransaction, "%s, but at %s the view showed %s, and already a part of that transaction: %s", etcdHad(other),
			record.Stamp(v.At), h.describeVisible(other.Subject), record.Change{Subject: one.Subject, Value: one.Value})
	}
	return wrong
}

// etcdHad returns a clause such as "etcd had x = 1 (revision 5, committed at 2.000s)". The caller appends what the view showed instead.
func etcdHad(c record.Commit) string {
	if c.Value == "" {
		return fmt.Sprintf("etcd had deleted %s (revision %d, committed at %s)", c.Subject, c.Revision, record.Stamp(c.At))
	}
	return "etcd had " + formatCommit(c)
}

// describeOthers returns text that gives the number of further entries that vanished, and lists them on a second line. It returns "" if
// there are none.
func describeOthers(facts []string) string {
	if len(facts) == 0 {
		return ""
	}
	return fmt.Sprintf(", with %s\nalso gone: %s", format.Plural(len(facts), "more fact", "more facts"), strings.Join(facts, ", "))
}

// describeVisible describes what the view shows of a subject.
func (h *history) describeVisible(s record.Subject) string {
	if value := h.visible[s]; value != "" {
		return record.Change{Subject: s, Value: value}.String()
	}
	return "no " + s.String()
}

// lostUpdates returns a violation for each subject whose last update the view still lacked when the manager was closed. It ignores updates
// that were within the staleness limit then.
func (h *history) lostUpdates() []violation {
	allowed, ok := h.checkedLimit(h.To)
	points := h.stalenessIgnoringDrops()
	if h.To != h.ManagerClose || !ok || points[len(points)-1].Staleness > allowed.Max {
		return nil // the view may still be recovering, or it is too stale, which Freshness reports
	}
	var wrong []violation
	for _, s := range h.subjects {
		settled := h.lastIndexBefore(s, h.To-allowed.Max)
		if settled < 0 || h.showsFrom(s, settled, h.To) {
			continue
		}
		topic := h.subjectTopic(h.cluster, s, h.updates[s][settled].At)
		wrong = append(wrong, violation{rule: rule.LostAtEnd, cluster: h.cluster, at: h.To, topic: topic, text: fmt.Sprintf(
			"%s, but the view ended with %s", etcdHad(h.updates[s][settled]), h.describeVisible(s))})
	}
	return wrong
}

// lastIndexBefore returns the index of the subject's last update that was committed before the given time, or -1 if there is none.
func (h *history) lastIndexBefore(s record.Subject, before time.Duration) int {
	last := -1
	for i, u := range h.updates[s] {
		if u.At < before {
			last = i
		}
	}
	return last
}
