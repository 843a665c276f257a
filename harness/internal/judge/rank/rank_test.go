package rank

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestWorstFailureComesFirst(t *testing.T) {
	verdict := func(oracle string, outcome record.Outcome) record.Verdict {
		return record.Verdict{Oracle: oracle, Outcome: outcome}
	}
	var names []string
	for _, v := range Verdicts([]record.Verdict{
		verdict("one owner", record.Passed), verdict("gentleness", record.Failed), verdict("steady", record.Failed),
		verdict("freshness", record.Failed),
		verdict("no way back", record.Failed),
	}) {
		names = append(names, v.Oracle)
	}
	require.Equal(t, []string{"no way back", "freshness", "gentleness", "steady", "one owner"}, names)
}

func TestKindsOfParentAreSeparateCauses(t *testing.T) {
	groups := ByCause([]string{"Database", "Cache", "Database"}, func(kind string) Run {
		v := record.Verdict{Oracle: "end state", Outcome: record.Failed, Diagnosis: "duplicate-child", Trigger: kind}
		return Run{Outcome: record.Failed, Verdicts: []record.Verdict{v}}
	})

	require.Equal(t, [][]string{{"Database", "Database"}, {"Cache"}}, groups)
}

func TestRunsAreGroupedByRuleAndTrigger(t *testing.T) {
	ended := func(outcome record.Outcome, oracle, rule, trigger, evidence string) Run {
		return Run{Outcome: outcome, Cause: evidence, Verdicts: []record.Verdict{
			{Oracle: oracle, Outcome: outcome, Rule: rule, Trigger: trigger, Evidence: evidence},
			{Oracle: "honesty", Outcome: outcome, Rule: evidence},
		}}
	}
	runs := []Run{
		{Outcome: record.NotAsked, Cause: "nothing to own"},
		{Outcome: record.Passed},
		{Outcome: record.NotJudged, Cause: "no result after 5m0s\ngoroutine 7"},
		ended(record.Failed, "gentleness", "too many dials", "", "12 dials"),
		ended(record.Failed, "freshness", "stale view", "no leader", "12s old"),
		ended(record.Failed, "freshness", "stale view", "compacted", "12s old"),
		ended(record.Failed, "freshness", "stale view", "compacted", "in other words"),
		{Outcome: record.NotJudged, Cause: "no result after 5m0s\ngoroutine 12"},
		{Outcome: record.Passed},
		ended(record.Failed, "no crash", "", "", "exit status 1; one line"),
		ended(record.Failed, "no crash", "", "", "exit status 1; another line"),
		ended(record.Failed, "no crash", "", "", "exit status 2"),
		ended(record.NotJudged, "load", "gap in writes", "", "from 1s"),
		ended(record.NotJudged, "load", "gap in writes", "", "from 2s"),
	}
	got := ByCause([]int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13}, func(i int) Run { return runs[i] })
	require.Equal(t, [][]int{{5, 6}, {4}, {9, 10}, {3}, {11}, {2, 7}, {12, 13}, {1, 8}, {0}}, got)
}

func TestCheckThatFailsWithoutAFaultIsOneProblem(t *testing.T) {
	triggers := []string{"", rule.NoFault, ""}
	problems := Problems([]int{0, 1, 2}, func(i int) []record.Verdict {
		return []record.Verdict{{Oracle: "end state", Outcome: record.Failed, Rule: rule.Check, Trigger: triggers[i]}}
	})
	require.Len(t, problems, 1)
	require.Equal(t, "your check fails even without a fault", Describe(problems[0].Verdict).Title)
}

func TestNamedProblemsComeFirst(t *testing.T) {
	verdicts := []record.Verdict{
		{Oracle: "one owner", Outcome: record.Failed},
		{Oracle: "freshness", Outcome: record.Failed, Diagnosis: "no-keepalive"},
		{Oracle: "leaks", Outcome: record.Failed, Diagnosis: "watch-leak"},
	}

	var names []string
	for _, p := range Problems([]int{0}, func(int) []record.Verdict { return verdicts }) {
		names = append(names, p.Verdict.Diagnosis)
	}
	require.Equal(t, []string{"watch-leak", "no-keepalive", ""}, names)
}

func TestSymptomIsTheTitleWithoutADiagnosis(t *testing.T) {
	for symptom, want := range map[string]Description{
		"":                                   {Title: "own keys: the evidence"},
		"Its key was gone.\nIt printed: EOF": {Title: "own keys: Its key was gone", Symptom: "It printed: EOF"},
		"After a fault:\nIts key was gone.":  {Title: "own keys: After a fault: Its key was gone"},
	} {
		require.Equal(t, want, Describe(record.Verdict{Oracle: "own keys", Evidence: "the evidence", Symptom: symptom}))
	}
}
