// Package diagnosis names the known bug behind a failed check, and says how to fix it.
//
// A diagnosis follows from recorded facts, by the table in table.go. If no row fits there is none, since a wrong one is worse. It never
// changes an outcome.
package diagnosis

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Diagnosis is a known bug of clients.
type Diagnosis struct {
	// Name is saved in files and typed by users, so it does not change.
	Name string
	// Summary says what the client does wrong, and Fix the cheapest way to stop it.
	Summary, Fix string

	// facts returns the recorded facts that show this bug in a failure, as a sentence; empty if they do not.
	facts func(*failure) string
}

// All returns the diagnoses in the order in which they are tried.
func All() []Diagnosis { return slices.Clone(table) }

// Names returns the names of all diagnoses.
func Names() (names []string) {
	for _, d := range table {
		names = append(names, d.Name)
	}
	return names
}

// Find returns the diagnosis with a name.
func Find(name string) (Diagnosis, bool) {
	if i := slices.IndexFunc(table, func(d Diagnosis) bool { return d.Name == name }); i >= 0 {
		return table[i], true
	}
	return Diagnosis{}, false
}

// AboutFailover reports whether a diagnosis is about leaving a bad member. Most clients have these, and one change can fix them all.
func AboutFailover(name string) bool {
	return slices.Contains([]string{"stale-watch", "no-keepalive", "no-require-leader", "no-failover", "no-retry"}, name)
}

// String returns the name and the summary.
func (d Diagnosis) String() string { return d.Name + ": " + d.Summary }

// Advice returns the fix, and the command that explains it.
func (d Diagnosis) Advice() string { return fmt.Sprintf("%s (stormwatch explain %s)", d.Fix, d.Name) }

// Of returns the diagnoses of some verdicts, each once, in the order of the verdicts.
func Of(verdicts []record.Verdict) (all []Diagnosis) {
	for _, v := range verdicts {
		if d, ok := Find(v.Diagnosis); ok && !slices.ContainsFunc(all, func(other Diagnosis) bool { return other.Name == d.Name }) {
			all = append(all, d)
		}
	}
	return all
}

// Apply sets Symptom in the failed verdicts on a run, and Diagnosis and Remedies in those that a row fits.
func Apply(r *record.Record, verdicts []record.Verdict) {
	if r.Trial.IsOfJob() { // the rows are about services
		return
	}

	cutOff := slices.ContainsFunc(verdicts, func(v record.Verdict) bool {
		return slices.ContainsFunc(v.Wrong, func(w record.Wrong) bool { return w.To >= r.Until(record.Tenure{To: -1}) })
	})
	for i, v := range verdicts {
		if v.Outcome != record.Failed || r.Beside > 0 { // on an external cluster, the faults and the traffic are unknown
			continue
		}
		if v.Rule == rule.Check { // only its author knows what it tests
			continue
		}
		f := newFailure(r, v)
		f.unrecovered = cutOff
		verdicts[i].Symptom = f.plainSymptom()
		if r.Trial != nil && f.fromCheck(oracle.Recovery{}) {
			name, fact := f.trialDiagnosis()
			verdicts[i].Diagnosis, verdicts[i].Symptom = name, joinLines(f.headline(), fact, f.quietFact(), f.firstError())
			continue
		}
		for _, d := range table {
			if facts := d.facts(f); facts != "" {
				verdicts[i].Diagnosis, verdicts[i].Symptom = d.Name, f.symptom(d, facts)
				break
			}
		}
		if AboutFailover(verdicts[i].Diagnosis) {
			verdicts[i].Remedies = f.remedies()
		}
		f.nameReload(&verdicts[i])
	}
}
