package trials

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/harness/internal/model/clause"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Result is the result of one run, or of the whole series. It has those fields of harness.Result that vary from run to run.
type Result struct {
	Outcome  record.Outcome
	Cause    string
	Usage    bool
	Stalled  error
	Verdicts []record.Verdict

	WaitsOutside bool
	Unconfirmed  []record.Verdict

	Recovery, Bound, Waited     time.Duration
	MaxStaleness, Wall, Virtual time.Duration

	Limits   []clause.Answer
	Harm     *judge.Harm
	Record   *record.Record
	Digest   string
	Trials   []*Result
	Schedule string
}

// Failed returns the verdicts that failed.
func (r *Result) Failed() []record.Verdict { return r.verdictsWith(record.Failed) }

func (r *Result) verdictsWith(outcome record.Outcome) []record.Verdict {
	return slices.DeleteFunc(slices.Clone(r.Verdicts), func(v record.Verdict) bool { return v.Outcome != outcome })
}

func (r *Result) hasFailed(requirement runstate.Requirement) bool {
	return slices.ContainsFunc(r.Failed(), func(v record.Verdict) bool { return v.Check == requirement.String() })
}

// withdraw discards the verdicts, and sets an outcome that neither passes nor fails the client, such as NotJudged.
func (r *Result) withdraw(outcome record.Outcome, cause string) {
	r.Outcome = outcome
	r.Cause = cause
	r.Verdicts = nil
	r.Recovery = 0
	r.Bound = 0
}

func (r *Result) addNote(text string) { r.Verdicts = append(r.Verdicts, runstate.NewNote(text)) }
