package cluster

import (
	"maps"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// defaultFacts returns the facts that a workload derives from an empty cluster.
func defaultFacts(w *Workload) (facts Facts) {
	_ = run.Catch(func() error { // Facts may be nil, or rely on some key; then there are no defaults
		facts = maps.Clone(w.Facts(map[string]string{}))
		return nil
	})
	maps.DeleteFunc(facts, func(_ record.Subject, value string) bool { return value == "" })
	return facts
}

// HasDefaults reports whether a cluster's workload derives facts from absent keys.
func HasDefaults(c *Cluster) bool { return len(c.ledger.defaults) > 0 }

// withoutDefaults returns the facts of a view without the defaults that stand for absent subjects, since the ledger has no value for those.
func (l *Ledger) withoutDefaults(facts Facts) Facts {
	for subject, value := range l.defaults {
		if facts[subject] == value && !l.hasWrittenDefault(subject) {
			facts = maps.Clone(facts)
			delete(facts, subject)
		}
	}
	return facts
}

// hasWrittenDefault reports whether a write has given a subject its default as a value, since the subject was last deleted.
func (l *Ledger) hasWrittenDefault(s record.Subject) bool {
	decides := func(c record.Commit) bool {
		isOfSubject := c.Cluster == l.cluster.name && c.Subject == s
		return isOfSubject && (c.Value == "" || c.Value == l.defaults[s])
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, commits := range l.inFlight {
		if i := slices.IndexFunc(commits, decides); i >= 0 {
			return commits[i].Value != ""
		}
	}

	return run.FromRecord(l.cluster.run.Recorder, func(r *record.Record) bool {
		for _, c := range slices.Backward(r.Commits) {
			if decides(c) {
				return c.Value != ""
			}
		}
		return false
	})
}
