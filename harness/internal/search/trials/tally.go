package trials

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// tally holds the result of each trial, and sums them up.
type tally struct {
	baseline *baseline
	trials   []*Result
	omitted  int // the number of trials left out because of MaxTrials
	// unrecovered has the faults whose follow-up trials cannot run, because the client did not recover from them.
	unrecovered []string
	// checkPassesAlone means that the user's check passes even if the job has not run.
	checkPassesAlone bool
}

const (
	// maxListed is how many trials are named in the report of one problem, or in one kind of note.
	maxListed = 3
	// slowRecovery is the threshold for a note on a slow recovery. It is measured beyond the time that the client needs without a fault.
	slowRecovery = 15 * time.Second
)

// set stores the result of trial i, and adds the trial's schedule and fault to each of its failures.
func (t *tally) set(i int, r *Result) {
	t.trials[i] = r
	r.Digest = r.Record.Digest()

	event := trialOf(r).Event
	for i := range r.Verdicts {
		v := &r.Verdicts[i]
		if v.Outcome != record.Failed {
			continue
		}

		v.Trial = r.Schedule
		if isRecovery(*v) || event == "" { // the evidence of a failed recovery already names the fault
			continue
		}

		if v.Symptom == "" {
			v.Symptom = fmt.Sprintf("After %s, %s", event, v.Evidence)
		} else {
			v.Symptom = fmt.Sprintf("After %s:\n%s", event, v.Symptom)
		}
		v.Evidence = fmt.Sprintf("after %s, %s", event, v.Evidence)
	}
}

func isRecovery(v record.Verdict) bool { return v.Check == rule.Recovery }

// with returns the trials with an outcome.
func (t *tally) with(outcome record.Outcome) []*Result {
	return slices.DeleteFunc(slices.Clone(t.trials), func(r *Result) bool { return r.Outcome != outcome })
}

// passes returns the trials that passed, the slowest first.
func (t *tally) passes() []*Result {
	passes := t.with(record.Passed)
	slices.SortStableFunc(passes, func(a, b *Result) int { return cmp.Compare(b.Recovery, a.Recovery) })

	return passes
}

func (t *tally) misses() []*Result {
	return slices.DeleteFunc(slices.Clone(t.trials), func(r *Result) bool { return !isMiss(r) })
}

// result returns the result of the series. It has the outcome and the record of the worst trial.
func (t *tally) result() *Result {
	var r Result
	worst := t.judge(&r)
	r.Record = worst.Record
	r.Virtual = worst.Virtual
	r.Recovery = worst.Recovery
	r.Bound = worst.Bound
	r.Limits = worst.Limits
	r.Waited = worst.Waited
	r.MaxStaleness = worst.MaxStaleness

	for _, note := range t.notes() {
		r.addNote(note)
	}
	for _, text := range t.missNotes() {
		note := runstate.NewNote(text)
		note.Trigger = rule.Missed
		r.Verdicts = append(r.Verdicts, note)
	}

	for _, one := range t.trials {
		if one.Schedule == "" { // a trial without a schedule is the scenario itself
			r.Unconfirmed = one.Unconfirmed
		} else {
			r.Trials = append(r.Trials, listEntry(*one))
		}
	}

	return &r
}

// listEntry returns a copy of r for [Result.Trials]. Records are large, so only a trial that failed or was not judged keeps its record.
func listEntry(r Result) *Result {
	if r.Outcome == record.Passed || r.Outcome == record.Skipped {
		r.Record = nil
	} else {
		r.Digest = ""
	}

	return &r
}

// judge sets the outcome of the series, with its verdicts or its cause. It returns the trial that decides it.
func (t *tally) judge(r *Result) (worst *Result) {
	if failures := t.failures(); len(failures) > 0 {
		r.Outcome = record.Failed
		r.Verdicts = problemVerdicts(failures)
		i := slices.IndexFunc(failures, func(f failure) bool { return f.Trial == r.Verdicts[0].Trial })
		return failures[i].of
	}

	if unjudged := t.with(record.NotJudged); len(unjudged) > 0 {
		worst = unjudged[0]
		r.Outcome = record.NotJudged
		if worst.Schedule == "" {
			r.Cause = worst.Cause
			r.Usage = worst.Usage
			r.WaitsOutside = worst.WaitsOutside
		} else {
			r.Cause = fmt.Sprintf("%d of %s got no verdict: %s", len(unjudged), countTrials(len(t.trials)), worst.Cause)
		}
		return worst
	}

	if passes := t.passes(); len(passes) > 0 {
		r.Outcome = record.Passed
		r.Verdicts = passes[0].verdictsWith(record.Passed)
		return passes[0]
	}

	r.Outcome = record.Skipped
	r.Cause = "no trial has tested anything"
	if misses := t.misses(); len(misses) > 0 {
		r.Cause = stepAndCause(misses[0])
	}
	if job := t.baseline.job; job != nil { // no other scenario tests a job, so it must not just be skipped
		r.Outcome = record.NotJudged
		r.Cause += "; its requests without a fault: " + cmp.Or(listFirst(job.Requests(), maxListedRequests), "none")
	}

	return t.baseline.control
}

// failure is a failed verdict of a trial.
type failure struct {
	record.Verdict
	of *Result
}

// consequence returns what a client lacked after a failed recovery; empty for another failure.
func (f failure) consequence() string {
	if !isRecovery(f.Verdict) {
		return ""
	}
	headline, _, _ := strings.Cut(f.Evidence, "\n")

	return strings.TrimPrefix(headline, "after "+trialOf(f.of).Event)
}

func (t *tally) failures() (all []failure) {
	for _, v := range t.baseline.checkFailures() {
		all = append(all, failure{v, t.baseline.control})
	}
	// Leave out the trials that stopped early, since the job might have passed before the limit. The confirmed failure that allowed them to
	// stop is reported anyway.
	for _, r := range slices.DeleteFunc(t.with(record.Failed), stoppedEarly) {
		for _, v := range r.Failed() {
			all = append(all, failure{v, r})
		}
	}

	return all
}

// problemVerdicts returns a verdict for each problem, whose symptom names the trials that have shown it.
func problemVerdicts(failures []failure) (verdicts []record.Verdict) {
	for _, p := range rank.Problems(failures, func(f failure) []record.Verdict { return []record.Verdict{f.Verdict} }) {
		v := p.Verdict
		for _, other := range p.Runs[1:min(len(p.Runs), maxListed)] {
			sentence, _, _ := strings.Cut(other.Symptom, "\n")
			if other.consequence() == p.Worst.consequence() {
				sentence = "The same after " + cmp.Or(trialOf(other.of).Event, "“"+other.Trial+"”") + "."
			}
			if !strings.Contains(v.Symptom, sentence) { // trials on different instances produce the same sentence
				v.Symptom += "\n" + sentence
			}
		}

		if more := len(p.Runs) - maxListed; more > 0 {
			v.Symptom += fmt.Sprintf("\nThe same in %s.", format.Plural(more, "more trial", "more trials"))
		}
		verdicts = append(verdicts, v)
	}

	return rank.Verdicts(verdicts)
}

// notes returns what the trials have covered, and what else they have shown.
func (t *tally) notes() []string {
	return slices.Concat(
		[]string{t.counts()},
		t.baselineNotes(),
		t.followUpNotes(),
		causeNotes("got no verdict", t.with(record.NotJudged)),
		t.exitNotes(),
		t.jobNotes(),
		t.passNotes(),
	)
}

func countTrials(n int) string { return format.Plural(n, "trial", "trials") }

func (t *tally) counts() string {
	text := fmt.Sprintf("%s passed, %d failed", countTrials(len(t.with(record.Passed))), len(t.with(record.Failed)))
	if n := len(t.with(record.NotJudged)); n > 0 {
		text += fmt.Sprintf(", %d not judged", n)
	}
	if t.omitted > 0 {
		text += fmt.Sprintf(", and %d were left out; --trials all runs them", t.omitted)
	}
	if t.baseline.checkFails() {
		text += "; your check fails even without a fault"
	}

	return text
}

func (t *tally) baselineNotes() (notes []string) {
	for _, item := range t.baseline.unchecked {
		notes = append(notes, fmt.Sprintf("not checked, since it differs from run to run without a fault: its %s", item))
	}

	return notes
}

// followUpNotes names the follow-up trials that could not be planned.
func (t *tally) followUpNotes() []string {
	if len(t.unrecovered) == 0 {
		return nil
	}

	faults := listFirst(t.unrecovered, maxListed)
	return []string{"not tested: a second fault during the recovery from " + faults + ", since the client did not recover from the first"}
}

// missNotes returns notes that name the trials whose fault hit no request, and count the kinds of request that got no trial.
func (t *tally) missNotes() []string {
	notes := causeNotes("tested nothing", t.misses())
	if n := t.baseline.unsteadySites; n > 0 {
		kinds := format.Plural(n, "kind of request", "kinds of request")
		notes = append(notes, kinds+" got no trial, since only one of two healthy runs had them")
	}

	return notes
}

// causeNotes returns a note with the cause for each of the first few trials, and one that counts the rest. predicate is a phrase such as
// "tested nothing".
func causeNotes(predicate string, trials []*Result) (notes []string) {
	for _, r := range trials[:min(len(trials), maxListed)] {
		notes = append(notes, predicate+": "+stepAndCause(r))
	}
	if more := len(trials) - maxListed; more > 0 {
		notes = append(notes, fmt.Sprintf("%d more %s", more, predicate))
	}

	return notes
}

func stepAndCause(r *Result) string {
	if _, step, ok := strings.Cut(r.Schedule, "trial "); ok {
		return step + ": " + reasonOf(r)
	}

	return reasonOf(r)
}

// exitNotes returns notes on how often the client exited and how many of its leases expired across all trials, and on whether it exited
// during startup.
func (t *tally) exitNotes() (notes []string) {
	var events []string
	exits, expired := 0, 0
	for _, r := range t.trials {
		exits += judge.Exits(r.Record)
		expired += judge.ExpiredLeases(r.Record)
		if hit := trialOf(r); hit.Exits > 0 && r.Outcome != record.Failed {
			events = append(events, strings.TrimSuffix(hit.Event, " at startup"))
		}
	}

	if exits > 0 {
		notes = append(notes, judge.DescribeExits(exits))
	}
	if expired > 0 {
		notes = append(notes, judge.DescribeExpiredLeases(expired))
	}
	if len(events) > 0 {
		count := countTrials(len(events))
		notes = append(notes, fmt.Sprintf("it needs a supervisor: it gave up its start in %s, first after %s", count, events[0]))
	}
	return notes
}

// passNotes returns the notes of the trials that passed, and names the slowest of them.
func (t *tally) passNotes() (notes []string) {
	passes := t.passes()
	for _, r := range passes {
		for _, v := range r.Verdicts {
			if v.Rule == rule.Note {
				notes = append(notes, v.Evidence)
			}
		}
	}

	usual := max(t.baseline.control.Recovery, 0)
	for _, r := range passes[:min(len(passes), maxListed)] {
		// Do not call a recovery slow because of an abandoned lease that had to expire, or because of the backoff before a restart.
		hit := trialOf(r)
		at, _ := hit.Recovery(r.Record.End, trial.Gap.IsExcess)
		if took := at - hit.From; took > usual+slowRecovery && hit.Exits == 0 {
			notes = append(notes, fmt.Sprintf("slow: it took %v to recover after %s", took.Round(time.Second), hit.Event))
		}
	}

	return notes
}
