package batch

import (
	"errors"
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Counts formats the number of runs with each outcome.
func Counts(results []*harness.Result) string {
	counts, known := map[record.Outcome]int{}, 0
	for _, r := range results {
		switch {
		// A run with known failures and an unjudged trial counts as not judged, as it does for the exit status.
		case len(Unjudged([]*harness.Result{r})) > 0:
			counts[record.NotJudged]++
		case r.Known:
			known++
		default:
			counts[r.Outcome]++
		}
	}
	text := fmt.Sprintf("%d passed, %d failed, %d not judged", counts[record.Passed], counts[record.Failed], counts[record.NotJudged])
	if n := counts[record.Skipped]; n > 0 {
		text += fmt.Sprintf(", %d skipped", n)
	}
	if known > 0 {
		text += fmt.Sprintf(", %d failed as known", known)
	}
	return text
}

// Unjudged returns the runs that were not judged. It includes the unjudged trials of a run that failed only in known ways, because a
// known failure must not hide them.
func Unjudged(results []*harness.Result) (unjudged []*harness.Result) {
	for _, r := range results {
		if r.Outcome == record.NotJudged {
			unjudged = append(unjudged, r)
		} else if r.Known {
			unjudged = append(unjudged, Unjudged(r.Trials)...)
		}
	}

	return unjudged
}

// ErrAllSkipped is the error of [AllSkipped].
var ErrAllSkipped = errors.New("nothing was tested, since every run was skipped; choose scenarios or faults that apply to this client")

// AllSkipped returns an error if there are runs, and all of them were skipped. Nothing was tested then, so the result must not be green.
func AllSkipped(results []*harness.Result) error {
	isTested := func(r *harness.Result) bool { return r.Outcome != record.Skipped }
	if len(results) == 0 || slices.ContainsFunc(results, isTested) {
		return nil
	}
	return ErrAllSkipped
}

// NotRunAfter returns the reason for omitting a client's runs in virtual time, after a result with [harness.Result.WaitsOutside] in the
// named scenario.
func NotRunAfter(scenario string) error {
	return fmt.Errorf("not run, since the client has stopped virtual time in %s", scenario)
}
