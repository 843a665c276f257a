package cluster

import (
	"maps"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/views"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A program may write the keys that the user's workload writes, for example to add its status to a document. Its own values are not in the
// ledger. A view that shows one is as fresh as the ledger's value that the program replaced with it.

// shareKeys starts recording the managers' writes to the keys of the workload's templates.
func (c *Cluster) shareKeys() {
	for _, t := range c.ledger.workload.templates {
		base := func(value string) string { return baseValue(t, value) }
		c.run.Recorder.UpdateDeliveryLog(c.name, func(l *delivery.Log) { l.Share(t.Key, base) })
	}
}

// ownValues returns the values of the keys that only managers write.
func (c *Cluster) ownValues() map[string]string {
	own := c.run.Recorder.Written(c.name)
	for _, t := range c.ledger.workload.templates {
		delete(own, t.Key)
	}
	return own
}

// Replaced returns the ledger's value that a manager has replaced with the value that a view shows of a key, and false if no manager has
// written that value since the ledger wrote the previously shown one. r is the first manager's record. show returns how the view would
// show a value, and empty for none.
func Replaced(r *record.Record, cluster string, t Template, shown, previous string, show func(string) string) (value string, ok bool) {
	log := r.DeliveryLog(cluster)
	if log == nil || len(log.OwnWrites(t.Key)) == 0 {
		return "", false
	}
	commits := commitsOf(r, cluster, t)
	for _, own := range slices.Backward(log.OwnWrites(t.Key)) {
		if show(own.Value) != shown {
			continue
		}
		written := false // the ledger has the shown value too
		for _, c := range commits {
			switch {
			case c.Begun <= own.At:
				value, written = c.Value, written || c.Value == shown && shown != ""
			case c.Value == shown || c.Value == previous && shown == "":
				return "", false
			}
		}
		// A stale client may try to put its old value, and fail. A deleted key may be restored from a cache.
		if !written || own.Applied || value == "" {
			return value, true
		}
	}
	return "", false
}

// CatchesUp reports whether a view shows an older value than the previous one, but that one may only have stood for a manager's own
// value. A manager that is behind replaces values that it has yet to show. The arguments are those of [Replaced].
func CatchesUp(r *record.Record, cluster string, t Template, shown, previous string, show func(string) string) bool {
	log := r.DeliveryLog(cluster)
	if log == nil || len(log.OwnWrites(t.Key)) == 0 || shown == "" || previous == "" {
		return false
	}
	commits := commitsOf(r, cluster, t)
	index := func(value string) int {
		return slices.IndexFunc(commits, func(c record.Commit) bool { return c.Value == value && value != "" })
	}
	older, newer := index(shown), index(previous)
	if older < 0 || newer <= older || commits[newer].History != r.History(cluster, r.End) { // a restore does take a view back
		return false
	}
	return slices.ContainsFunc(log.OwnWrites(t.Key), func(own delivery.OwnWrite) bool {
		replaced := commits[newer].Begun <= own.At && (newer+1 == len(commits) || own.At < commits[newer+1].Begun)
		base := index(show(own.Value))
		return replaced && (base < 0 || own.Applied && base < newer)
	})
}

func commitsOf(r *record.Record, cluster string, t Template) []record.Commit {
	return slices.DeleteFunc(slices.Clone(r.Commits), func(c record.Commit) bool {
		return c.Cluster != cluster || c.Subject != t.Subject()
	})
}

// LedgerFacts returns the facts of a view, with each value that a manager has written itself exchanged for the one that it replaced.
// It leaves out the defaults of absent keys. previous is its result for the view before.
func LedgerFacts(c *Cluster, facts, previous Facts) Facts {
	for _, t := range c.ledger.workload.templates {
		c.run.Recorder.Look(func(r *record.Record) {
			shown, before := facts[t.Subject()], previous[t.Subject()]
			value, ok := Replaced(r, c.name, t, shown, shown, views.Normalize)
			if !ok && CatchesUp(r, c.name, t, shown, before, views.Normalize) {
				value, ok = before, true
			}
			if ok && facts != nil {
				facts = maps.Clone(facts)
				facts[t.Subject()] = value
			}
		})
	}
	return c.ledger.defaults.recordedFacts(facts)
}

// sharedFacts returns what the ledger had committed up to a backup, for the keys of its templates that managers have written too.
func (c *Cluster) sharedFacts(b *backup) Facts {
	facts := Facts{}
	c.run.Recorder.Look(func(r *record.Record) {
		log := r.DeliveryLog(c.name)
		for _, commit := range r.Commits {
			saved := commit.Cluster == c.name && commit.History == b.history && 0 < commit.Revision && commit.Revision <= b.revision
			if saved && log != nil && len(log.OwnWrites(commit.Subject.Name)) > 0 {
				facts[commit.Subject] = commit.Value
			}
		}
	})
	return facts
}

// restoreOwnWrites records that a restore has put the values of a backup back, as if the managers had written them again.
func (c *Cluster) restoreOwnWrites(b *backup) {
	for _, t := range c.ledger.workload.templates {
		c.run.Recorder.UpdateDeliveryLog(c.name, func(l *delivery.Log) {
			if len(l.OwnWrites(t.Key)) > 0 {
				l.RecordOwnWrite(t.Key, string(b.keys[t.Key].GetValue()))
			}
		})
	}
}
