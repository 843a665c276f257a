package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/report"
)

// resultWithTrials returns the result of four trials, of which the first two have failed.
func resultWithTrials() *harness.Result {
	rec := record.Empty()
	failures := []record.Verdict{
		{Check: "no crash", Outcome: record.Failed, Trial: "first"},
		{Check: "recovery", Outcome: record.Failed, Trial: "second"},
	}

	r := &harness.Result{Outcome: record.Failed, Record: rec, Verdicts: failures, Trials: []*harness.Result{
		{Schedule: "first", Outcome: record.Failed, Record: rec, Verdicts: []record.Verdict{failures[0]}},
		{Schedule: "second", Outcome: record.Failed, Record: rec, Verdicts: []record.Verdict{failures[1]}},
		{Schedule: "third", Outcome: record.Passed, Digest: "0123"},
		{Schedule: "fourth", Outcome: record.NotJudged, Record: rec},
	}}
	run{words: []string{"run", "requests"}}.label(r)

	return r
}

func TestEachProblemHasItsOwnCommand(t *testing.T) {
	results := []*harness.Result{resultWithTrials()}

	var summary strings.Builder
	printer{}.markdown(&summary, results)
	require.Regexp(t, `(?s)### 1.* try first --.*### 2.* try second --`, summary.String())
	require.Contains(t, findings(resultsError(results))[1].text, " try second --")
}

func TestJSONNamesEachTrial(t *testing.T) {
	r := resultWithTrials()
	for _, form := range []any{r, report.NewRun(r, "")} {
		line, err := json.Marshal(form)
		require.NoError(t, err)

		var read report.Run
		require.NoError(t, json.Unmarshal(line, &read))
		require.Len(t, read.Trials, 4)
		require.Equal(t, "third", read.Trials[2].Schedule)
		require.Equal(t, record.Passed, read.Trials[2].Outcome)
		require.Contains(t, read.Trials[2].Again, " try third --")
	}
}

func TestKnownFailureHidesNoUnjudgedTrial(t *testing.T) {
	r := resultWithTrials()
	r.Known = true
	require.Equal(t, exitNotJudged, exitCode(resultsError([]*harness.Result{r})))

	r.Trials = r.Trials[:3]
	require.NoError(t, resultsError([]*harness.Result{r}))
}

func TestInvalidWorkersAreRefused(t *testing.T) {
	for _, value := range []string{"-1", "many", "99999999999"} {
		c := call(t.Context(), "run", "calm", "--workers", value)
		require.Equal(t, exitUsage, c.code)
		require.Contains(t, c.stderr, "want a number from 1 to")
	}
}
