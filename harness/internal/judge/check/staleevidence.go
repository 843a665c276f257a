package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// missingUpdate is a committed update that a view does not show.
type missingUpdate record.Commit

func (u *missingUpdate) String() string { return formatCommit(record.Commit(*u)) + " was not shown" }

// formatCommit formats a commit with its value, revision and time.
func formatCommit(c record.Commit) string {
	change := record.Change{Subject: c.Subject, Value: c.Value}
	return fmt.Sprintf("%s (revision %d, committed at %s)", change, c.Revision, record.Stamp(c.At))
}

// staleVerdict returns the failed verdict for the worst violation of the staleness limit. The first line of its evidence gives the
// staleness, the excess and the likely cause. Further lines give the manager's first error, the missing update and the limit.
func (lc *limitCheck) staleVerdict(o Check, m *manager) record.Verdict {
	l := lc.worst
	u := m.withKey(record.Commit(*l.what.(*missingUpdate)))
	since := m.lastChange(l.cluster, u.Subject, l.at)
	// A delivery from an earlier tenure went to a view that the manager has discarded since.
	tenure, _ := m.TenureAt(l.cluster, l.at)
	u.Begun = max(u.Begun, tenure.From)
	when, delivered := m.DeliveredAt(*u)
	seen := delivered && when <= l.at
	isVisible := true
	if seen && !m.Viewless {
		log, write := m.DeliveryLog(l.cluster), writeOf(*u)
		write.Begun = max(write.Begun, log.VisibleSince(l.at))
		isVisible = write.Begun != delivery.Never
		when = log.WithoutProbes().First(write)
	}
	delivered = seen && when <= l.at
	parts, state := m.describeWatches(l, delivered && !m.Viewless)
	ruleName := rule.StaleView
	update := formatCommit(*u)
	if u.Value == "" {
		update = strings.Replace("the deletion of "+update, " gone", "", 1)
	}
	missing := update + "; " + m.Showed(l.cluster, u.Subject, l.at)
	deletes := func(c record.Commit) bool {
		isOfKey := c.Cluster == l.cluster && c.Subject == u.Subject
		return isOfKey && c.Value == "" && between(c.At, u.At, l.at)
	}
	if i := slices.IndexFunc(m.Commits, deletes); i >= 0 && len(m.Probes) > 0 {
		parts = append(parts, "it still showed a key that was deleted at "+record.Stamp(m.Commits[i].At))
	}
	switch {
	case m.Viewless:
		missing = fmt.Sprintf("revision %d of %s, committed at %s", u.Revision, format.Value(u.Key), record.Stamp(u.At))
		if delivered {
			parts = append(parts, "the update reached one of its processes, but not another")
		}
	case delivered:
		parts, since = append(parts, fmt.Sprintf("etcd delivered the update at %s, but it was not shown", record.Stamp(when))), when
		ruleName = rule.NotShown
	case !isVisible:
		parts = append(parts, "its process had exited, or was still starting")
	case seen:
		missing += "; no watch and no full read had delivered it"
	case m.DeliveryLog(l.cluster) != nil && u.Key != "":
		missing += "; etcd had not delivered it"
		if u.At < tenure.From {
			missing += " since the manager got the cluster at " + record.Stamp(tenure.From)
		}
	}
	if health := m.SaidAt(tenure, l.at); health != record.SaysNothing {
		parts = append(parts, fmt.Sprintf("the manager said “%s”", health))
	}
	age := l.formatDuration(l.worstLimit.Max + l.excess)
	text := fmt.Sprintf("the view of %s was %s old, %s more than allowed", l.cluster, age, l.formatExcess())
	if m.Viewless {
		text = fmt.Sprintf("its data from %s was at least %s old, %s more than allowed", l.cluster, age, l.formatExcess())
	}
	if len(parts) > 0 {
		text += ": " + strings.Join(parts, "; ")
	}
	if shown := m.shownKinds(); len(shown) > 0 && !slices.Contains(shown, u.Subject.Kind) {
		text += fmt.Sprintf("\nit never showed a fact of the kind %q; if it is not meant to, set its candidate's Kinds to %#v",
			u.Subject.Kind, shown)
	}
	first := m.firstError(l.cluster, since, l.at)
	if first.text != "" {
		text += "\nit began with the manager's " + first.text
	}
	v := failed(o, ruleName, l.cluster, l.at, "%s\nfrom %s to %s it lacked %s%s\n%s allowed from %s on: %s%s", text, record.Stamp(l.from),
		m.formatTime(l.to), missing, m.describeHeal(l),
		brief(l.worstLimit.Max), record.Stamp(l.worstLimit.From), l.worstLimit.Why, lc.countLine())
	v.Trigger, v.Excess, v.Violations = cmp.Or(first.kind, state), l.excess, lc.periods
	v.Topic = record.Topic{Key: u.Key, Since: l.from}
	return v
}

// subjectTopic returns the topic of a failure that concerns an entry of the view.
func (m *manager) subjectTopic(cluster string, s record.Subject, since time.Duration) record.Topic {
	topic := record.Topic{Since: since}
	for _, c := range m.Commits {
		if c.Cluster == cluster && c.Subject == s {
			topic.Key = cmp.Or(c.Key, topic.Key)
		}
	}
	return topic
}

// withKey returns a copy of c whose Key is filled in if c is a deletion. The record has no key for a deletion, so it is taken from an
// earlier write of the same subject.
func (m *manager) withKey(c record.Commit) *record.Commit {
	if c.Value != "" || c.Restored || c.Revision == 0 {
		return &c
	}
	for _, put := range m.Commits {
		if put.Cluster == c.Cluster && put.Subject == c.Subject && put.At <= c.At {
			c.Key = cmp.Or(put.Key, c.Key)
		}
	}
	return &c
}

// shownKinds returns, in sorted order, the kinds of all entries that the manager's views ever contained. It returns nil for a black box,
// whose views the harness builds itself.
func (m *manager) shownKinds() (kinds []string) {
	if m.isBlackBox() {
		return nil
	}
	for _, v := range m.Views {
		for _, ch := range v.Changes {
			kinds = append(kinds, ch.Subject.Kind)
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// describeWatches returns phrases that describe the cluster and the watched members at the time when the view became too stale. state is a
// short name for the first phrase, for use as [record.Verdict.Trigger]. If etcd delivered the missing update, healthy members are not
// mentioned.
func (m *manager) describeWatches(l measurement, delivered bool) (parts []string, state string) {
	add := func(name, part string) { parts, state = append(parts, part), cmp.Or(state, name) }
	for _, r := range m.Restores {
		if r.Cluster == l.cluster && l.from <= r.At && r.At <= l.at {
			add("restore", "the cluster was restored from a backup at "+record.Stamp(r.At))
		}
	}
	its, members := "its watch ", m.WatchedAt(l.cluster, l.at)
	for _, member := range members {
		if name, wrong := m.describeMember(l.cluster, member, l.at); wrong != "" {
			add(name, its+"was on "+member+wrong)
		} else if !delivered {
			add("healthy member", its+"was on "+member+", which was healthy")
		}
		its = "another "
	}
	opened := func(w record.Watch) bool { return w.Cluster == l.cluster && w.Opened <= l.at }
	if len(parts)+len(members) == 0 && slices.ContainsFunc(m.Watches, opened) {
		add("no watch", "it had no watch open")
	}
	if m.LeaderAt(l.cluster, l.at) == "" {
		add("no leader", "there was no leader")
	}
	return parts, state
}

// describeMember returns a clause that describes what was wrong with a member at the given time: its fault, and whether it wrongly believed
// that it was the leader. name is the kind of the fault, or else "deposed leader". Both results are empty for a healthy member.
func (m *manager) describeMember(cluster, member string, at time.Duration) (name, wrong string) {
	for _, f := range runstate.HarmlessLast(m.FaultsOn(cluster)) {
		if f.IsActive(at) && slices.Contains(f.Hurt(), member) {
			name, wrong = f.Name, fmt.Sprintf(", %s since %s", f.Word, record.Stamp(f.From))
			break
		}
	}
	believes := false
	for _, b := range m.Beliefs {
		if b.Cluster == cluster && b.Member == member && b.At <= at {
			believes = b.Leads && !b.Down
		}
	}
	if believes && m.LeaderAt(cluster, at) != member {
		name, wrong = cmp.Or(name, "deposed leader"), wrong+", which still believed it was the leader"
	}
	return name, wrong
}

// describeHeal returns a clause that names the last fault that was healed while the view was too stale, if the view recovered afterwards.
// Otherwise it returns "".
func (m *manager) describeHeal(l measurement) (text string) {
	last := l.at
	for _, f := range m.FaultsOn(l.cluster) {
		if last < f.To && f.To <= l.to && l.to < m.Until(record.Tenure{To: -1}) {
			last, text = f.To, fmt.Sprintf("; it was fresh again only after %s had ended at %s", f.Text, record.Stamp(f.To))
		}
	}
	return text
}

// lastChange returns the last time, up to at, when the view's value of the subject changed. It returns zero if the value never changed.
func (m *manager) lastChange(cluster string, s record.Subject, at time.Duration) (last time.Duration) {
	for _, v := range m.Views {
		if v.Cluster == cluster && v.At <= at && slices.ContainsFunc(v.Changes, func(ch record.Change) bool { return ch.Subject == s }) {
			last = v.At
		}
	}
	return last
}
