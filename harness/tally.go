package harness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/format"
	"github.com/stormwatch/stormwatch/harness/internal/rank"
	"github.com/stormwatch/stormwatch/harness/internal/rule"
	"github.com/stormwatch/stormwatch/harness/internal/trial"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// tally turns the results of trials into one.
type tally struct {
	// omitted counts the trials beyond the limit, and unsteady the sites that only one healthy run had.
	omitted, unsteady int

	control  *Result
	usual    time.Duration // how long the trial without a fault took to prove its state
	failures []failure
	passed   []*Result
	notes    []string
	untested []string // why trials tested nothing
	exits    []string // the events after which the client gave up its start
}

// failure is a failed verdict of a trial.
type failure struct {
	record.Verdict
	of *Result
}

// consequence returns what a client lacked after a failed recovery; empty for another failure.
func (f failure) consequence() string {
	if f.Oracle != (oracle.Recovery{}).Name() {
		return ""
	}
	headline, _, _ := strings.Cut(f.Evidence, "\n")
	return strings.TrimPrefix(headline, "after "+f.of.Record.Trial.Event)
}

// slowRecovery is how much longer than without a fault a recovery takes to deserve a note.
const slowRecovery = 15 * time.Second

// addControl adds the trial without a fault, and the items that it did not reach. It reports whether the user's check has failed in it.
func (t *tally) addControl(r *Result, dropped []trial.Item) (checkFailed bool) {
	t.control, t.usual = r, max(r.Recovery, 0)
	for _, item := range dropped {
		t.addUnchecked(item)
	}
	for _, v := range r.Failed() {
		if v.Rule == rule.Check {
			t.failures, checkFailed = append(t.failures, failure{v, r}), true
		}
	}
	return checkFailed
}

// addUnchecked adds an item that some runs without a fault had, and others did not.
func (t *tally) addUnchecked(item trial.Item) {
	t.notes = append(t.notes, fmt.Sprintf("not checked, since it differs from run to run without a fault: its %s", item))
}

// add adds a trial. schedule is empty if it is the scenario itself.
func (t *tally) add(schedule string, r *Result) {
	hit := cmp.Or(r.Record.Trial, &trial.Record{})
	if hit.Exits > 0 && r.Outcome != record.Failed {
		t.exits = append(t.exits, hit.Event)
	}
	switch {
	case r.Outcome == record.Failed:
		for _, v := range r.Failed() {
			if v.Oracle != (oracle.Recovery{}).Name() {
				if v.Symptom == "" {
					v.Symptom = fmt.Sprintf("After %s, %s", hit.Event, v.Evidence)
				} else {
					v.Symptom = fmt.Sprintf("After %s:\n%s", hit.Event, v.Symptom)
				}
				v.Evidence = fmt.Sprintf("after %s, %s", hit.Event, v.Evidence)
			}
			v.Trial = schedule
			t.failures = append(t.failures, failure{v, r})
		}
	case r.Outcome == record.Passed:
		t.passed = append(t.passed, r)
	case hit.Untested != trial.NoOtherKey && hit.Exits == 0:
		_, fault, _ := strings.Cut(schedule, "trial ")
		t.untested = append(t.untested, strings.TrimPrefix(fault+": ", ": ")+rank.Headline(cmp.Or(hit.Untested, r.Cause)))
	}
}

// result completes the result of the series. It has the record of the worst trial.
func (t *tally) result(r Result) *Result {
	slices.SortStableFunc(t.passed, func(a, b *Result) int { return cmp.Compare(b.Recovery, a.Recovery) })
	worst := t.control
	r.Verdicts = t.problems()
	switch {
	case len(r.Verdicts) > 0:
		r.Outcome = record.Failed
		worst = t.failures[slices.IndexFunc(t.failures, func(f failure) bool { return f.Trial == r.Verdicts[0].Trial })].of
	case len(t.passed) > 0:
		r.Outcome, worst = record.Passed, t.passed[0]
		r.Verdicts = slices.DeleteFunc(slices.Clone(worst.Verdicts), func(v record.Verdict) bool { return v.Outcome != record.Passed })
	default:
		r.Outcome, r.Cause = record.NotAsked, "no trial has tested anything"
		if len(t.untested) > 0 {
			r.Cause = t.untested[0]
		}
	}
	r.Record, r.Virtual, r.Recovery, r.Bound, r.Waited = worst.Record, worst.Virtual, worst.Recovery, worst.Bound, worst.Waited
	for _, note := range t.allNotes() {
		r.Verdicts = append(r.Verdicts, record.Verdict{Oracle: rule.Impact, Outcome: record.NotAsked, Rule: rule.Trials, Evidence: note})
	}
	return &r
}

// maxListed is how many trials a problem or a note names.
const maxListed = 3

// problems returns a verdict for each problem, whose symptom names the trials that have shown it.
func (t *tally) problems() (verdicts []record.Verdict) {
	for _, p := range rank.Problems(t.failures, func(f failure) []record.Verdict { return []record.Verdict{f.Verdict} }) {
		v := p.Verdict
		for i, other := range p.Runs[1:] {
			if i+1 == maxListed {
				v.Symptom += fmt.Sprintf("\nThe same in %s.", format.Plural(len(p.Runs)-maxListed, "more trial", "more trials"))
				break
			}
			sentence, _, _ := strings.Cut(other.Symptom, "\n")
			if other.consequence() == p.Worst.consequence() {
				sentence = "The same after " + other.of.Record.Trial.Event + "."
			}
			if !strings.Contains(v.Symptom, sentence) { // the trials of two instances read alike
				v.Symptom += "\n" + sentence
			}
		}
		verdicts = append(verdicts, v)
	}
	return rank.Verdicts(verdicts)
}

// allNotes says what the trials have covered, and what else they have shown.
func (t *tally) allNotes() []string {
	var failed []*Result
	for _, f := range t.failures {
		if f.of != t.control && !slices.Contains(failed, f.of) {
			failed = append(failed, f.of)
		}
	}
	count := fmt.Sprintf("%s passed, %d failed", format.Plural(len(t.passed), "trial", "trials"), len(failed))
	if t.omitted > 0 {
		count += fmt.Sprintf(", and %d were left out; --trials all runs them", t.omitted)
	}
	notes := append([]string{count}, t.notes...)
	if t.unsteady > 0 {
		notes = append(notes, fmt.Sprintf("%s got no trial, since only one of two healthy runs had them",
			format.Plural(t.unsteady, "kind of request", "kinds of request")))
	}
	for i, why := range t.untested {
		if i == maxListed {
			notes = append(notes, fmt.Sprintf("%d more tested nothing", len(t.untested)-i))
			break
		}
		notes = append(notes, "tested nothing: "+why)
	}
	if len(t.exits) > 0 {
		notes = append(notes, fmt.Sprintf("it needs a supervisor: it gave up its start in %s, first after %s",
			format.Plural(len(t.exits), "trial", "trials"), strings.TrimSuffix(t.exits[0], " at startup")))
	}
	for _, r := range t.passed[:min(len(t.passed), maxListed)] {
		hit := r.Record.Trial
		// An abandoned lease takes its TTL to go, and a restart its backoff.
		if at, _ := hit.Recovery(r.Record.End, trial.Gap.IsExcess); at-hit.From > t.usual+slowRecovery && hit.Exits == 0 {
			notes = append(notes, fmt.Sprintf("slow: it took %v to recover after %s", (at-hit.From).Round(time.Second), hit.Event))
		}
	}
	return notes
}
