package rank

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestWorstFailureComesFirst(t *testing.T) {
	verdict := func(checkName string, outcome record.Outcome) record.Verdict {
		return record.Verdict{Check: checkName, Outcome: outcome}
	}
	var names []string
	for _, v := range Verdicts([]record.Verdict{
		verdict("one owner", record.Passed), verdict("gentleness", record.Failed), verdict("steady", record.Failed),
		verdict("freshness", record.Failed),
		verdict("no way back", record.Failed),
	}) {
		names = append(names, v.Check)
	}
	require.Equal(t, []string{"no way back", "freshness", "gentleness", "steady", "one owner"}, names)
}

func TestKindsOfParentAreSeparateCauses(t *testing.T) {
	groups := ByCause([]string{"Database", "Cache", "Database"}, func(kind string) Run {
		v := record.Verdict{Check: "end state", Outcome: record.Failed, Diagnosis: "duplicate-child", Trigger: kind}
		return Run{Outcome: record.Failed, Verdicts: []record.Verdict{v}}
	})

	require.Equal(t, [][]string{{"Database", "Database"}, {"Cache"}}, groups)
}

func TestRunsAreGroupedByRuleAndTrigger(t *testing.T) {
	ended := func(outcome record.Outcome, checkName, rule, trigger, evidence string) Run {
		return Run{Outcome: outcome, Cause: evidence, Verdicts: []record.Verdict{
			{Check: checkName, Outcome: outcome, Rule: rule, Trigger: trigger, Evidence: evidence},
			{Check: "honesty", Outcome: outcome, Rule: evidence},
		}}
	}
	runs := []Run{
		{Outcome: record.Skipped, Cause: "nothing to own"},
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
	require.Equal(t, [][]int{{9, 10}, {11}, {5, 6}, {4}, {3}, {2, 7}, {12, 13}, {1, 8}, {0}}, got)
}

func TestCheckThatFailsWithoutAFaultIsOneProblem(t *testing.T) {
	triggers := []string{"", rule.NoFault, ""}
	problems := Problems([]int{0, 1, 2}, func(i int) []record.Verdict {
		return []record.Verdict{{Check: "end state", Outcome: record.Failed, Rule: rule.Check, Trigger: triggers[i]}}
	})
	require.Len(t, problems, 1)
	require.Equal(t, "your check fails even without a fault", Describe(problems[0].Verdict).Title)
}

// problemsOf groups the failures of one run into problems. It formats each problem as its name followed by the names of its consequences,
// separated by " > ".
func problemsOf(failures ...record.Verdict) (all []string) {
	for i := range failures {
		failures[i].Outcome = record.Failed
	}
	for _, p := range Problems([]int{0}, func(int) []record.Verdict { return failures }) {
		all = append(all, strings.Join(FullNames(append([]record.Verdict{p.Verdict}, p.Effects...)), " > "))
	}
	return all
}

func TestProblemsAreOrderedByHarm(t *testing.T) {
	require.Equal(t, []string{
		"nothing lost: vanished", "one owner: two-owners", "own keys: foreign-key-gone",
		"compacted-revision", "stale-watch", "freshness: stale-view", "leaks: hung-close", "close-leak", "too-many-pings",
	}, problemsOf(
		record.Verdict{Check: "gentleness", Rule: rule.TooManyPings, Diagnosis: "too-many-pings"},
		record.Verdict{Check: "leaks", Rule: rule.LeaseLeft, Diagnosis: "close-leak"},
		record.Verdict{Check: "freshness", Rule: rule.StaleView, Trigger: "no watch"},
		record.Verdict{Check: "freshness", Rule: rule.StaleView, Trigger: "no leader"},
		record.Verdict{Check: "freshness", Rule: rule.StaleView, Diagnosis: "stale-watch"},
		record.Verdict{Check: "freshness", Rule: rule.StaleView, Diagnosis: "compacted-revision"},
		record.Verdict{Check: "own keys", Rule: rule.ForeignKeyGone},
		record.Verdict{Check: "one owner", Rule: rule.TwoOwners},
		record.Verdict{Check: "nothing lost", Rule: rule.Vanished},
		record.Verdict{Check: "leaks", Rule: rule.HungClose},
	))
}

func TestConsequenceIsFoldedUnderItsCause(t *testing.T) {
	vanished := record.Verdict{Check: "nothing lost", Rule: rule.Vanished}
	wentBack := record.Verdict{Check: "no way back", Rule: rule.WentBack}
	require.Equal(t, []string{"nothing lost: vanished > no way back: went-back"}, problemsOf(wentBack, vanished))
	require.Equal(t, []string{"no way back: went-back"}, problemsOf(wentBack))

	wentBack.Diagnosis = "replayed-events"
	require.Equal(t, []string{"replayed-events", "nothing lost: vanished"}, problemsOf(wentBack, vanished))
}

func TestEachCheckHasItsRow(t *testing.T) {
	var checks []string
	for _, o := range check.All() {
		checks = append(checks, o.Name())
	}
	require.ElementsMatch(t, checks, rule.CheckNames(rule.RecordCheck))
	require.ElementsMatch(t, runstate.Requirements, append(rule.CheckNames(rule.Requirement), rule.Recovery))
	require.True(t, slices.IsSortedFunc(rule.Checks, func(a, b rule.CheckInfo) int { return int(a.Rank - b.Rank) }))
}

func TestSymptomIsTheTitleWithoutADiagnosis(t *testing.T) {
	for symptom, want := range map[string]Description{
		"":                                   {Title: "own keys: the evidence"},
		"Its key was gone.\nIt printed: EOF": {Title: "own keys: Its key was gone", Symptom: "It printed: EOF"},
		"After a fault:\nIts key was gone.":  {Title: "own keys: After a fault: Its key was gone"},
	} {
		require.Equal(t, want, Describe(record.Verdict{Check: "own keys", Evidence: "the evidence", Symptom: symptom}))
	}
}

func TestNumbersDoNotSplitACrash(t *testing.T) {
	crash := func(text string) record.Verdict {
		return record.Verdict{Check: "no crash", Outcome: record.Failed, Evidence: text}
	}
	require.Len(t, problemsOf(crash("no revision 24"), crash("no revision 7"), crash("nil map")), 2)
}
