package cluster

import (
	"maps"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// defaults holds the entries that a workload's Facts function yields before anything has been written. An entry with its default value is
// equivalent to an absent entry. So the record uses only one of these two forms for each entry: whichever the workload writes first.
type defaults struct {
	facts Facts
	forms sync.Map // for each entry, the form that the record uses: the default value, or "" for absent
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

	// w.Facts may be nil, or may panic because it expects some key. The workload then has no defaults.
	_ = runstate.Catch(func() error { return add(w.deriveFacts(maps.Clone(w.Keys))) })
	_ = runstate.Catch(func() error { return add(w.Facts(map[string]string{})) })
	return d
}

// HasDefaults reports whether the cluster's workload gives some entries a default value while their keys are absent.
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

// recordedFacts returns facts without the entries that have their default value and that the record represents as absent.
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

// restoredFacts is like recordedFacts, for the entries of a backup. A backup without keys yields no entries at all, so restoredFacts also
// adds the defaults that the record represents by their value.
func (d *defaults) restoredFacts(facts Facts) Facts {
	facts = d.recordedFacts(facts)
	for subject, value := range d.facts {
		if form, _ := d.forms.Load(subject); form == value && facts[subject] == "" {
			facts[subject] = value
		}
	}
	return facts
}
