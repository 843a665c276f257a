package cluster

import (
	"maps"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// defaults are the facts that a workload derives before anything is written. A subject with its default is the same as an absent one, so
// the record has only one form for both: the one that the workload writes first.
type defaults struct {
	facts Facts
	forms sync.Map // by subject: its default, or ""
}

func newDefaults(w *Workload) *defaults {
	d := &defaults{facts: Facts{}}
	add := func(facts Facts) error {
		for subject, value := range facts {
			if value != "" {
				d.facts[subject] = value
			}
		}
		return nil
	}

	// Facts may be nil, or rely on some key. Then there are no defaults.
	_ = run.Catch(func() error { return add(w.deriveFacts(maps.Clone(w.Keys))) })
	_ = run.Catch(func() error { return add(w.Facts(map[string]string{})) })
	return d
}

// HasDefaults reports whether a cluster's workload derives facts from absent keys.
func HasDefaults(c *Cluster) bool { return len(c.ledger.defaults.facts) > 0 }

// recordedValue returns the value that the record gets for a write.
func (d *defaults) recordedValue(c record.Change) string {
	value, hasDefault := d.facts[c.Subject]
	if !hasDefault || c.Value != "" && c.Value != value {
		return c.Value
	}

	form, _ := d.forms.LoadOrStore(c.Subject, c.Value)
	return form.(string)
}

// recordedFacts returns facts without the defaults that the record has as absent subjects.
func (d *defaults) recordedFacts(facts Facts) Facts {
	if len(d.facts) == 0 {
		return facts
	}

	facts = maps.Clone(facts)
	maps.DeleteFunc(facts, func(subject record.Subject, value string) bool {
		form, _ := d.forms.Load(subject)
		return value == d.facts[subject] && form != value
	})
	return facts
}

// restoredFacts is recordedFacts for a backup, which has no facts at all if it has no keys.
func (d *defaults) restoredFacts(facts Facts) Facts {
	facts = d.recordedFacts(facts)
	for subject, value := range d.facts {
		if form, _ := d.forms.Load(subject); form == value && facts[subject] == "" {
			facts[subject] = value
		}
	}
	return facts
}
