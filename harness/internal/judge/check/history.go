package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// A history replays the views of one tenure, and compares each value that they show with the commits. Each subject has a single writer that
// makes one update at a time, so the record has a subject's updates in their true order.
//
// Each restore from a backup begins a new generation of commits; see [record.Commit]. The manager is not notified of a restore, so its view
// shows the previous generation for a while. The view's revision normally falls when it enters the new one.
type history struct {
	*tenure
	updates map[record.Subject][]record.Commit
	// subjects are the subjects with updates, in the order of their first updates.
	subjects []record.Subject
	// visible is the value that the view currently shows for each subject. position is the index in updates of the earliest update that
	// this value can come from, given the values that the view has shown before.
	visible  map[record.Subject]string
	position map[record.Subject]int
	// txns holds the transactions that updated several subjects of one kind.
	txns   map[transaction][]txnPart
	cursor map[record.Subject]int // where the last search of lastIndexUpTo ended
	// generation is the number of restores that the view is known to have followed. revision is the highest revision that the view has
	// shown since the last of them.
	generation int
	revision   int64
	// lastView is when the view last changed.
	lastView time.Duration
}

// transaction is the part of a transaction that updates subjects of one kind. A manager may watch each kind separately, so only subjects of
// the same kind must be shown together.
type transaction struct {
	kind     string
	history  int
	revision int64
}

func transactionOf(c record.Commit) transaction {
	return transaction{c.Subject.Kind, c.History, c.Revision}
}

// txnPart is one update of a transaction: the subject and the index among the updates of that subject.
type txnPart struct {
	subject record.Subject
	index   int
}

func newHistory(t *tenure) *history {
	h := &history{
		tenure: t, updates: map[record.Subject][]record.Commit{}, visible: map[record.Subject]string{}, position: map[record.Subject]int{},
		txns: map[transaction][]txnPart{}, cursor: map[record.Subject]int{}, generation: t.History(t.cluster, t.From),
	}
	if t.Beside > 0 {
		h.generation = 0 // the program ran before, and may not know of a restore yet
	}
	for _, c := range t.Commits {
		if c.Cluster != t.cluster {
			continue
		}
		if len(h.updates[c.Subject]) == 0 {
			h.subjects = append(h.subjects, c.Subject)
		}
		h.updates[c.Subject] = append(h.updates[c.Subject], c)
		if c.Revision > 0 && !c.Restored {
			of := transactionOf(c)
			h.txns[of] = append(h.txns[of], txnPart{c.Subject, len(h.updates[c.Subject]) - 1})
		}
	}
	for of, parts := range h.txns {
		if len(parts) == 1 {
			delete(h.txns, of)
		}
	}
	return h
}

// views returns the views that the manager itself showed in the tenure.
func (t *tenure) views() (views []record.View) {
	for _, v := range t.Views {
		if !t.Viewless && t.covers(v.Cluster, v.At) {
			views = append(views, v)
		}
	}
	return views
}

// newest returns the subject's last update that was committed by the given time. If of is nil, it considers all subjects.
func (h *history) newest(of *record.Subject, at time.Duration) (last record.Commit, ok bool) {
	for _, s := range h.subjects {
		if of != nil && s != *of {
			continue
		}
		for _, u := range h.updates[s] {
			if u.At <= at && (!ok || u.At >= last.At) {
				last, ok = u, true
			}
		}
	}
	return last, ok
}

// A match classifies a value that the view shows, by the update that it comes from.
type match int

const (
	matchCurrent  match = iota // the value comes from the update at the view's position, or from a later one
	matchOlder                 // the value matches only an update before the view's position
	matchTooEarly              // the value matches only an update that had not begun yet
	matchUnknown               // the value matches no update
)

// apply records a change of the view, and classifies the new value. Only a matchCurrent advances the subject's position.
func (h *history) apply(at time.Duration, ch record.Change) match {
	h.visible[ch.Subject] = ch.Value
	updates, reached := h.updates[ch.Subject], h.position[ch.Subject]
	found := matchUnknown
	for i := reached; i < len(updates); i++ { // the match is usually the next update
		switch {
		case updates[i].Value != ch.Value:
		case updates[i].Begun > at:
			found = matchTooEarly
		default:
			h.position[ch.Subject] = i
			return matchCurrent
		}
	}
	if slices.ContainsFunc(updates[:reached], func(u record.Commit) bool { return u.Value == ch.Value }) {
		return matchOlder
	}
	return found
}

// isDrop reports whether ch removes an entry from the view although etcd has not deleted it. It must be called before ch is applied.
func (h *history) isDrop(at time.Duration, ch record.Change) bool {
	if ch.Value != "" || h.visible[ch.Subject] == "" {
		return false
	}
	ahead := h.updates[ch.Subject][h.position[ch.Subject]:]
	return !slices.ContainsFunc(ahead, func(u record.Commit) bool { return u.Value == "" && u.Begun <= at })
}

// applyRestart reports whether v is the first view after the manager's process was restarted. In that case it resets the position of every
// subject, because the new process need not continue where the old one stopped.
func (h *history) applyRestart(v record.View) bool {
	restarted := h.DeliveryLog(h.cluster).WasRestarted(h.lastView, v.At)
	h.lastView = v.At
	if restarted {
		clear(h.position)
	}
	return restarted
}

// applyRevision records the revision of the next view. If the revision fell without a restore to explain that, it returns the previous
// revision. Otherwise it returns zero.
//
// It also tracks which restores the view has followed. While the manager still has time to recover, each fall of the revision counts as
// following one more restore. After that time, the view must have followed all restores, whether its revision fell or not, because etcd's
// revision may have passed the old one by then.
func (h *history) applyRevision(v record.View) (before int64) {
	fell := 0 < v.Revision && v.Revision < h.revision
	l, limited := h.limitAt(v.At) // limited is false at the very start of a tenure
	switch latest := h.History(h.cluster, v.At); {
	case latest > h.generation && limited && !l.Any:
		h.generation, h.revision = latest, v.Revision
		clear(h.cursor)
	case latest > h.generation && fell:
		h.generation, h.revision = h.generation+1, v.Revision
		clear(h.cursor)
	case fell:
		return h.revision
	}
	h.revision = max(h.revision, v.Revision)
	return 0
}

// contradiction describes an update that contradicts the revision that v claims, or returns "" if there is none. An update at or below that
// revision contradicts the claim in two cases: the view shows neither that update nor a later one of the same subject, or the update began
// only after the view was observed.
//
// The claim is not checked while the manager may not have noticed a restore, since its revision could be from before or after the restore.
// Nor is it checked once a fault has withheld events, since a progress notification may have misled the manager.
func (h *history) contradiction(v record.View) (text string, topic record.Topic) {
	if h.generation < h.History(h.cluster, v.At) || h.withholdingFault(h.cluster, v.At) != "" {
		return "", topic
	}
	claim := func() string {
		return fmt.Sprintf("at %s the view claimed revision %d", record.Stamp(v.At), v.Revision)
	}
	for _, s := range h.subjects {
		updates, last := h.updates[s], h.lastIndexUpTo(s, v.Revision)
		if last < 0 {
			continue
		}
		if u := updates[last]; u.Begun > v.At {
			return fmt.Sprintf("etcd had not reached revision %d yet, but %s", u.Revision, claim()), topic
		}
		if !h.showsFrom(s, last, v.At) {
			topic = h.subjectTopic(h.cluster, s, updates[last].At)
			return fmt.Sprintf("%s, but %s and showed %s", etcdHad(updates[last]), claim(), h.describeVisible(s)), topic
		}
	}
	return "", topic
}

// lastIndexUpTo returns the index of the subject's last update at or below revision, or -1 if there is none. It considers only the updates
// since the last restore that the view has followed. Revisions usually rise from one view to the next, so each search resumes where the
// previous one ended.
func (h *history) lastIndexUpTo(s record.Subject, revision int64) int {
	updates := h.updates[s]
	next := h.cursor[s] // where the previous search ended
	for next < len(updates) &&
		(updates[next].History < h.generation || updates[next].History == h.generation && updates[next].Revision <= revision) {
		next++
	}
	h.cursor[s] = next
	for last := next - 1; last >= 0 && updates[last].History == h.generation; last-- {
		if updates[last].Revision > 0 && updates[last].Revision <= revision { // a revision of zero is unknown
			return last
		}
	}
	return -1
}

// splitTransaction detects a view that shows only part of a transaction. visible is an update that v has just begun to show. missing is an
// update of the same transaction whose subject still has an older value in the view.
func (h *history) splitTransaction(v record.View) (visible, missing record.Commit, found bool) {
	for _, ch := range v.Changes {
		updates, reached := h.updates[ch.Subject], h.position[ch.Subject]
		if reached >= len(updates) || updates[reached].Value != ch.Value {
			continue
		}
		for _, other := range h.txns[transactionOf(updates[reached])] {
			if !h.showsFrom(other.subject, other.index, v.At) {
				return updates[reached], h.updates[other.subject][other.index], true
			}
		}
	}
	return visible, missing, false
}

// showsFrom reports whether the view shows the subject's update with the index first, or a later update. Only updates that had begun by the
// given time count.
func (h *history) showsFrom(s record.Subject, first int, at time.Duration) bool {
	for _, u := range h.updates[s][first:] {
		if u.Begun <= at && u.Value == h.visible[s] {
			return true
		}
	}
	return false
}
