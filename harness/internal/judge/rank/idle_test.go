package rank

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

func idleVerdicts(r delivery.Range) []record.Verdict {
	return []record.Verdict{{Outcome: record.Skipped, IdleWatches: map[string]string{r.Name(): "add a key"}}}
}

func TestPrintedIdleLineAcceptsExactlyItsRange(t *testing.T) {
	ranges := []delivery.Range{
		{Key: "/a"},
		{Key: "/a*"},
		{Key: "/a", End: "/b"},
		{Key: "/a", End: "/c"},
		{Key: "/a../c"},
		{Key: "/a", End: "\x00"},
		{Key: "/a #1"},
		{Key: "/a  #1"},
		{Key: "/a,b: c by d"},
		{Key: "/\xff\u200b\n"},
		{Key: "stale-watch"},
	}
	for _, printed := range ranges {
		verdicts := idleVerdicts(printed)
		KnownList{}.JudgeIdleWatches(record.Passed, "", verdicts)
		line := ProposeIdleWatches(verdicts)[0].String()
		list, err := ReadKnown(line+" # a comment", []string{"calm"})
		require.NoError(t, err)
		require.False(t, list.Accepts(Failure{Verdict: record.Verdict{Diagnosis: "stale-watch"}, Scenario: "idle-watch"}), line)

		for _, idle := range ranges {
			verdicts := idleVerdicts(idle)
			outcome, cause := KnownList{}.JudgeIdleWatches(record.Passed, "", verdicts)
			require.Equal(t, record.NotJudged, outcome)
			outcome, _ = list.JudgeIdleWatches(outcome, cause, verdicts)
			require.Equal(t, idle == printed, outcome == record.Passed, "%s for %q", line, idle)
		}
	}
}

func TestIdleLineChangesNoOtherOutcome(t *testing.T) {
	list := ParseKnown([]string{"idle-watch: /a"})
	for _, before := range []record.Outcome{record.Failed, record.Skipped, record.NotJudged} {
		outcome, cause := list.JudgeIdleWatches(before, "another reason", idleVerdicts(delivery.Range{Key: "/a"}))
		require.Equal(t, before, outcome)
		require.Equal(t, "another reason", cause)
	}
}

func TestIdleLineNeedsOneRange(t *testing.T) {
	for _, line := range []string{"idle-watch:", "idle-watch: /a, /b"} {
		_, err := ReadKnown(line, nil)
		require.ErrorContains(t, err, "want one range")
	}
}
