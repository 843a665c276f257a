package main

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli"
)

// The stormwatch command runs each scenario in a child process. In these tests the child is the test binary, so TestMain must call
// cli.Child.
func TestMain(m *testing.M) {
	cli.Child(catalogue())
	os.Exit(m.Run())
}

// trackRecord is the Markdown page whose tables say which checks each third-party library fails.
const trackRecord = "README.md"

// finding is a row of the track record: a command, and what fails in each of its scenarios.
type finding struct {
	manager, engine string
	scenarios       []string
	fails           []string // the names of the checks; brackets mark flaky failures
}

// inBackticks matches the names after a row's command: other managers that the row applies to.
var inBackticks = regexp.MustCompile("`([^`]+)`")

// findings reads the rows of the track record that have a command of this module.
func findings(t *testing.T) []finding {
	t.Helper()
	text, err := os.ReadFile(trackRecord)
	require.NoError(t, err)
	var list []finding
	for line := range strings.Lines(string(text)) {
		_, after, ok := strings.Cut(line, "`wild run ")
		if !ok || !strings.HasPrefix(line, "|") {
			continue
		}
		command, others, _ := strings.Cut(after, "`")
		f := finding{engine: "virtual"}
		words := strings.Fields(command)
		for i := 0; i < len(words); i++ {
			switch words[i] {
			case "--manager":
				i++
				f.manager = words[i]
			case "--engine":
				i++
				f.engine = words[i]
			default:
				f.scenarios = append(f.scenarios, words[i])
			}
		}
		if len(f.scenarios) == 0 {
			f.scenarios = names(catalogue().Scenarios)
		}
		cells := strings.Split(line, "|")
		require.Greater(t, len(cells), 3, line)
		for name := range strings.SplitSeq(cells[3], ",") {
			f.fails = append(f.fails, strings.TrimSpace(name))
		}
		list = append(list, f)
		for _, other := range inBackticks.FindAllStringSubmatch(others, -1) {
			f.manager = other[1]
			list = append(list, f)
		}
	}
	require.NotEmpty(t, list)
	return list
}

func names(scenarios []harness.Scenario) []string {
	var all []string
	for _, s := range scenarios {
		all = append(all, s.Name)
	}
	return all
}

// notJudged marks a run without verdicts, in the track record and in the results of run.
const notJudged = "not judged"

// The track record says exactly which checks each library fails: its rows are compared with a run of all scenarios.
func TestTrackRecordMatchesLibraryFailures(t *testing.T) {
	if testing.Short() {
		t.Skip("-short leaves out what takes minutes")
	}
	all := findings(t)
	for _, c := range libraries() {
		t.Run(c.Name, func(t *testing.T) {
			rows := slices.DeleteFunc(slices.Clone(all), func(f finding) bool { return f.manager != c.Name })
			require.NotEmpty(t, rows, "a library without a row")
			if rows[0].engine == "virtual" {
				t.Parallel() // real-time runs get the machine to themselves
			}
			for scenario, failed := range run(t, "run", "--manager", c.Name, "--engine", rows[0].engine) {
				must, may := expected(t, rows, scenario)
				// The track record allows "not judged" for some scenarios. Such a scenario is repeated up to eight times, to get a run with
				// verdicts.
				for try := 0; try < 8 && slices.Contains(failed, notJudged) && slices.Contains(may, notJudged); try++ {
					failed = run(t, "run", scenario, "--manager", c.Name, "--engine", rows[0].engine)[scenario]
				}
				require.Subset(t, failed, must, scenario)
				require.Subset(t, append(must, may...), failed, scenario)
			}
		})
	}
}

// expected returns the checks that must and may fail in a scenario, according to a library's rows.
func expected(t *testing.T, rows []finding, scenario string) (must, may []string) {
	t.Helper()
	for _, f := range rows {
		require.Equal(t, rows[0].engine, f.engine, "the rows of %s name two engines", f.manager)
		require.Subset(t, names(catalogue().Scenarios), f.scenarios)
		if !slices.Contains(f.scenarios, scenario) {
			continue
		}
		for _, name := range f.fails {
			if chance, ok := strings.CutPrefix(name, "("); ok {
				may = append(may, strings.TrimSuffix(chance, ")"))
			} else {
				must = append(must, name)
			}
		}
	}
	return must, may
}

// The reference manager passes where the libraries fail, including this module's own scenarios.
func TestReferenceManagerPasses(t *testing.T) {
	for scenario, fails := range run(t, append([]string{"run", "--manager", "reference"}, names(extraScenarios())...)...) {
		require.Empty(t, fails, scenario)
	}
}

// run executes a command and returns the failed checks (or notJudged) by scenario. It omits skipped scenarios. Scenarios that were not
// judged to their end because the machine stalled are retried up to twice.
func run(t *testing.T, args ...string) map[string][]string {
	t.Helper()
	failed, stalled := once(t, args...)
	flags := slices.DeleteFunc(slices.Clone(args), func(word string) bool { return slices.Contains(names(catalogue().Scenarios), word) })
	for try := 0; try < 2 && len(stalled) > 0; try++ {
		t.Logf("repeated, since the machine stalled: %v", stalled)
		var repeated map[string][]string
		repeated, stalled = once(t, append(slices.Clone(flags), stalled...)...)
		maps.Copy(failed, repeated)
	}
	return failed
}

// once is like run, without retries. stalled lists the scenarios that were not judged to their end because the machine stalled.
func once(t *testing.T, args ...string) (failed map[string][]string, stalled []string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "results")
	var out bytes.Buffer
	cli.Execute(t.Context(), catalogue(), append(args, "--json", file), &out, &out)
	results, err := os.ReadFile(file)
	require.NoError(t, err, out.String())
	failed = map[string][]string{}
	for line := range strings.Lines(string(results)) {
		var r struct {
			Scenario, Outcome string
			Verdicts          []struct {
				Check   string `json:"oracle"`
				Outcome string
			}
		}
		require.NoError(t, json.Unmarshal([]byte(line), &r))
		if r.Outcome == "not asked" { // The scenario was skipped, for example because it needs a manager that holds locks.
			continue
		}
		failed[r.Scenario] = nil
		if r.Outcome == notJudged {
			failed[r.Scenario] = []string{r.Outcome}
		}
		if strings.Contains(line, "the machine stalled") {
			stalled = append(stalled, r.Scenario)
		}
		for _, v := range r.Verdicts {
			if v.Outcome == "failed" {
				failed[r.Scenario] = append(failed[r.Scenario], v.Check)
			}
		}
	}
	require.NotEmpty(t, failed, out.String())
	return failed, stalled
}
