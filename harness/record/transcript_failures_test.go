package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTranscriptMarksEachOnsetOfAFailure(t *testing.T) {
	r := Empty()
	r.End = 60 * s
	r.Others = []*Record{Empty()}
	r.Others[0].Manager = 2
	owner := Verdict{Check: "owner", Outcome: Failed, Evidence: "nobody", Cluster: "alpha", At: 50 * s}
	r.Requirements = []RequirementResult{{Verdict: owner, At: owner.At, Cluster: "alpha"}}
	failures := []Verdict{
		{Check: "freshness", Diagnosis: "stale-watch", Cluster: "alpha", At: 14 * s, Violations: []Violation{
			{Cluster: "alpha", From: 14 * s, To: 20 * s},
			{Cluster: "alpha", From: 18 * s, To: 25 * s},
			{Cluster: "beta", From: 19 * s, To: 20 * s},
			{Cluster: "alpha", From: 30 * s, To: 40 * s},
		}},
		{Check: "honesty", Manager: 2, Cluster: "alpha", At: 15 * s},
		{Check: "load"},
		owner,
	}

	require.Equal(t, ""+
		"[  14.000s] alpha               check freshness FAILS (stale-watch)\n"+
		"[  15.000s] alpha               manager 2: check honesty FAILS\n"+
		"[  19.000s] beta                check freshness FAILS\n"+
		"[  30.000s] alpha               check freshness FAILS\n"+
		"[  50.000s] alpha               check owner FAILED: nobody\n"+
		"[  60.000s]                     end\n", r.Transcript(TranscriptOptions{Failures: failures}))
}

func TestRecurringFailureHasFewOnsets(t *testing.T) {
	v := Verdict{At: s}
	for i := range time.Duration(500) {
		v.Violations = append(v.Violations, Violation{From: 2 * i * s, To: (2*i + 1) * s})
	}
	require.Len(t, v.Onsets(), maxOnsets)
}

func TestTranscriptOmitsChecksThatSayNothing(t *testing.T) {
	r := Empty()
	r.End = s
	passed := RequirementResult{Verdict: Verdict{Check: "owner", Outcome: Passed}}
	r.Requirements = []RequirementResult{passed, passed, {Verdict: Verdict{Check: "start", Outcome: Skipped}}}
	require.Equal(t, []string{"0.000s check owner passed", "0.000s check start skipped", "1.000s end"}, plainLines(r))
	digest := r.Digest()

	r.Requirements[2].NoView = true
	require.Equal(t, []string{"0.000s check owner passed", "1.000s end"}, plainLines(r))
	require.Equal(t, digest, r.Digest())
}
