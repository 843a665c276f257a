package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestMatrixShowsCatchingChecks(t *testing.T) {
	testutil.SkipIfShort(t)
	file := filepath.Join(t.TempDir(), "results.json")
	c := call(t.Context(), "matrix", "--scenario", "calm,hung-leader", "--manager", "polling,watching", "--json", file)
	require.Equal(t, exitPassed, c.code, c.stdout+c.stderr)
	require.Regexp(t, `(?m)^SCENARIO +1 2$`, c.stdout)
	require.Regexp(t, `(?m)^calm +\. \.$`, c.stdout)
	require.Regexp(t, `(?m)^hung-leader +\. F$`, c.stdout)
	require.Regexp(t, `(?m)^1 +polling +- +-$`, c.stdout)
	require.Regexp(t, `(?m)^2 +watching +freshness +freshness \(1\)$`, c.stdout)
	require.Contains(t, c.stdout, "F freshness\n")
	require.Contains(t, c.stderr, "[4/4] hung-leader with watching caught by freshness in ")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	require.Len(t, lines, 4)
	killed := map[string]*string{}
	for _, text := range lines {
		var one struct {
			Scenario, Manager, Outcome string
			KilledBy                   *string `json:"killed_by"`
		}
		require.NoError(t, json.Unmarshal([]byte(text), &one))
		require.Contains(t, text, `"killed_by":`)
		require.Equal(t, one.KilledBy != nil, one.Outcome == string(record.Failed), text)
		killed[one.Scenario+" "+one.Manager] = one.KilledBy
	}
	require.Equal(t, "freshness", *killed["hung-leader watching"])
	require.Nil(t, killed["hung-leader polling"])
}

func TestMatrixWithUnjudgedCellExitsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	c := call(t.Context(), "matrix", "--scenario", "calm", "--manager", "polling,dying")
	require.Equal(t, exitNotJudged, c.code, c.stdout)
	require.Regexp(t, `(?m)^calm +\. \?$`, c.stdout)
	require.Contains(t, c.stdout, "at the disco")
}

// matrixWithFailures returns a matrix with one manager, which the check named caught is expected to catch. Each element of failed is one
// scenario, and names the check that failed in it. "" stands for a run that passed, and "?" for a missing run.
func matrixWithFailures(caught string, failed ...string) *matrix {
	m := &matrix{managers: []harness.Candidate{{Name: "mine", Caught: caught, Workloads: []*harness.Workload{{Name: "w"}}}}}
	for _, name := range failed {
		s := harness.Scenario{Name: "s"}
		m.scenarios = append(m.scenarios, s)
		r := &harness.Result{Scenario: s.Name, Outcome: record.Passed, Record: record.Empty()}
		if name != "" {
			r.Outcome, r.Verdicts = record.Failed, []record.Verdict{{Check: name, Outcome: record.Failed}}
		}
		one := &matrixCell{Result: r, killedBy: catchingCheck(r, m.managers[0])}
		if name == "?" {
			one = nil
		}
		m.cells = append(m.cells, []*matrixCell{one})
	}
	m.catalogue.Scenarios = m.scenarios
	return m
}

func TestMatrixOfSkippedRunsExitsNotJudged(t *testing.T) {
	m := matrix{cells: [][]*matrixCell{{{Result: &harness.Result{Outcome: record.Skipped}}}}}
	require.ErrorContains(t, m.outcome(), "every run was skipped")
}

func TestMatrixRequiresExpectedCheck(t *testing.T) {
	for name, c := range map[string]struct {
		m     *matrix
		wrong string
	}{
		"accepts a correct manager that passes every scenario": {matrixWithFailures("", "", ""), ""},
		"rejects a correct manager that fails a check": {
			matrixWithFailures("", "", "freshness"),
			"mine should pass, but in s it was caught by freshness",
		},
		"accepts a buggy manager that its expected check catches": {matrixWithFailures("leaks", "freshness", "leaks"), ""},
		"rejects a buggy manager that only another check catches": {
			matrixWithFailures("leaks", "freshness", ""),
			"mine should be caught by leaks in some scenario",
		},
		"rejects a buggy manager that passes every scenario": {
			matrixWithFailures("leaks", "", ""), "mine should be caught by leaks in some scenario",
		},
		"accepts a buggy manager that was not caught if a run is missing": {matrixWithFailures("leaks", "", "?"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			wrong := strings.Join(c.m.managerViolations(0, c.m.managers[0]), "\n")
			if c.wrong == "" {
				require.Empty(t, wrong)
				require.NoError(t, c.m.outcome())
				return
			}
			require.Contains(t, wrong, c.wrong)
			require.ErrorIs(t, c.m.outcome(), errFailed)
		})
	}
}

// With --strict, each scenario must catch a manager that passes most other scenarios. The first manager here fails in every scenario, so
// catching it does not count.
func TestStrictMatrixReportsIneffectiveScenarios(t *testing.T) {
	m := matrixWithFailures("leaks", "leaks", "leaks", "leaks")
	for i, failed := range []string{"", "freshness", "leaks"} {
		m.scenarios[i].Name = fmt.Sprint("s", i)
		m.cells[i][0].Scenario = m.scenarios[i].Name
		m.cells[i] = append(m.cells[i],
			&matrixCell{Result: &harness.Result{Scenario: m.scenarios[i].Name, Outcome: record.Passed}, killedBy: failed})
	}
	m.managers = append(m.managers, harness.Candidate{Name: "other", Caught: "leaks"})
	require.NoError(t, m.outcome())
	m.strict = true
	require.ErrorIs(t, m.outcome(), errFailed)
	require.Equal(t, []string{
		"s0 should catch a manager that passes most scenarios, but does not",
		"s1 should catch a manager that passes most scenarios, but does not",
	}, m.violations())
}

func TestMatrixCellPrefersExpectedCheck(t *testing.T) {
	r := &harness.Result{Verdicts: []record.Verdict{
		{Check: "load", Outcome: record.Passed}, {Check: "freshness", Outcome: record.Failed}, {Check: "leaks", Outcome: record.Failed},
	}}
	require.Equal(t, "leaks", catchingCheck(r, harness.Candidate{Caught: "leaks"}))
	require.Equal(t, "freshness", catchingCheck(r, harness.Candidate{Caught: "own keys"}))
	require.Equal(t, "freshness", catchingCheck(r, harness.Candidate{}))
}

func TestMatrixLettersAreUnique(t *testing.T) {
	m := matrixWithFailures("", "isolation", "idle timeout", "leaks", "load", "freshness", "leaks")
	l := m.letters()
	require.Equal(t, map[string]string{"isolation": "I", "idle timeout": "D", "leaks": "L", "load": "O", "freshness": "F"}, l.letter)
	require.Equal(t, cellMissing, l.symbol(nil))
}

func TestCrashAffectsOnlyItsMatrixCells(t *testing.T) {
	testutil.SkipIfShort(t)
	c := call(t.Context(), "matrix", "--scenario", "calm,hung-leader", "--manager", "polling,dying,watching")
	require.Equal(t, exitNotJudged, c.code, c.stdout)
	require.Regexp(t, `(?m)^calm +\. \? \.$`, c.stdout)
	require.Regexp(t, `(?m)^hung-leader +\. \? F$`, c.stdout)
}

func TestMatrixRunsAreBriefUnlessLate(t *testing.T) {
	m := matrixWithFailures("freshness", "", "")
	m.scenarios[0].Name, m.scenarios[1].Name = "early", "late"
	m.managers[0].Late = map[string]string{"late": "it fails after an hour"}
	require.True(t, m.runAt(virtualEngine, 0).Brief)
	require.False(t, m.runAt(virtualEngine, 1).Brief)
	m.full = true
	require.False(t, m.runAt(virtualEngine, 0).Brief)
}

func TestMatrixRerunCommandRepeatsRun(t *testing.T) {
	testutil.SkipIfShort(t)
	file := filepath.Join(t.TempDir(), "results.json")
	c := call(t.Context(), "matrix", "--scenario", "calm", "--manager", "polling", "--json", file)
	require.Equal(t, exitPassed, c.code, c.stdout+c.stderr)
	again := call(t.Context(), "run", "calm", "--manager", "polling", "--workload", "counters", "--seed", "1", "--brief", "--json", "-")
	require.Equal(t, exitPassed, again.code, again.stdout+again.stderr)
	type line struct {
		Again   string
		Virtual float64 `json:"virtual_ms"`
	}
	var one, other line
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &one))
	require.NoError(t, json.Unmarshal([]byte(again.stdout), &other))
	require.Contains(t, one.Again, "run calm --engine virtual --manager polling --workload counters --seed 1 --brief")
	require.InDelta(t, one.Virtual, other.Virtual, 1000, "an ordinary build leaves the order of goroutines to the scheduler")
	require.Less(t, one.Virtual, 60_000.)
}
