// Package bugs_test runs the benchmark that README.md describes.
package bugs_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var stormwatch = flag.String("stormwatch", "", "run the benchmark with the command at this absolute `path`")

// program is a row of the table in README.md.
type program struct {
	name, language, given string
	// diagnosis is the diagnosis that the bug must get. It is "yes" if any failure will do, "no" if Stormwatch misses the bug, and "not
	// run" if the program has not been tried yet.
	diagnosis string
}

// flags maps each value of the README table's column "given" to the extra flags that stormwatch run gets for such a program.
var flags = map[string][]string{
	"probe": {"--env", "PORT={port}", "--probe", "curl -sf 127.0.0.1:{port}/app/limit", "--write", "/app/limit={id}"},
	"works": {"--env", "NAME=shop-{number}", "--works", "working as the leader"},
}

var row = regexp.MustCompile(
	"^\\| `([a-z-]+)` \\| (Python|Node|Go) \\| [\\w.-]+/[\\w.-]+ (?:#\\d+|[0-9a-f]{7,}) \\| [^|]+ \\| " +
		"(nothing|probe|works) \\| ([a-z-]+|not run) \\|$")

func readTable(t *testing.T) []program {
	t.Helper()
	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	var programs []program
	for line := range strings.Lines(string(readme)) {
		if strings.HasPrefix(line, "| `") {
			cells := row.FindStringSubmatch(strings.TrimSpace(line))
			require.NotNil(t, cells, "want a name, a language, a report, the bug, what is given, and the result: %s", line)
			programs = append(programs, program{name: cells[1], language: cells[2], given: cells[3], diagnosis: cells[4]})
		}
	}
	return programs
}

func (p program) file() string {
	switch p.language {
	case "Python":
		return "python/" + p.name + ".py"
	case "Node":
		return "node/" + p.name + ".mjs"
	}
	return "go/" + strings.ReplaceAll(p.name, "-", "_") + ".go"
}

// command returns the value of --exec. The variant is "bug" or "fixed".
func (p program) command(goPrograms, variant string) string {
	start := map[string]string{"Python": "python3 -B " + p.file(), "Node": "node " + p.file(), "Go": "'" + goPrograms + "' " + p.name}
	command := start[p.language] + " " + variant + " {alpha}"
	if strings.HasPrefix(p.name, "token-") {
		command += " {alpha.user} {alpha.password}"
	}
	return command
}

func TestTableListsEveryProgram(t *testing.T) {
	main, err := os.ReadFile("go/main.go")
	require.NoError(t, err)
	listed := []string{"python/etcd.py", "node/etcd.mjs", "go/etcd.go", "go/effects.go", "go/main.go"}
	for _, p := range readTable(t) {
		listed = append(listed, p.file())
		if p.language == "Go" {
			assert.Contains(t, string(main), `"`+p.name+`":`)
		}
	}
	files, err := filepath.Glob("*/*.*")
	require.NoError(t, err)
	assert.ElementsMatch(t, listed, files)
}

// result summarizes the output of stormwatch run with the default scenarios for one program.
type result struct {
	outcomes  map[record.Outcome]int
	failures  []string // scenarios, each with its failed checks
	diagnoses []string
	output    string
	wall      time.Duration
}

func (r result) failed() bool { return r.outcomes[record.Failed] > 0 }

func (r result) String() string {
	return strings.TrimSpace(fmt.Sprintf("%4.0f s  %d passed, %d failed, %d skipped, %d not judged  %s", r.wall.Seconds(),
		r.outcomes[record.Passed], r.outcomes[record.Failed], r.outcomes[record.Skipped], r.outcomes[record.NotJudged],
		strings.Join(slices.Concat(r.failures, slices.Compact(slices.Sorted(slices.Values(r.diagnoses)))), "; ")))
}

func (p program) run(t *testing.T, goPrograms, variant string) result {
	t.Helper()
	file := filepath.Join(t.TempDir(), "runs.json")
	args := append([]string{"run", "--exec", p.command(goPrograms, variant), "--keys", "keys.json", "--json", file}, flags[p.given]...)
	start := time.Now()
	output, exit := exec.CommandContext(t.Context(), *stormwatch, args...).CombinedOutput()
	r := result{outcomes: map[record.Outcome]int{}, output: string(output), wall: time.Since(start)}
	lines, err := os.ReadFile(file)
	if os.IsNotExist(err) { // Stormwatch writes no results if it cannot judge the program.
		return r
	}
	require.NoError(t, err, "%v\n%s", exit, output)
	for line := range bytes.Lines(lines) {
		var scenario struct {
			Scenario  string
			Outcome   record.Outcome
			Diagnoses []string
			Verdicts  []struct {
				Check   string `json:"oracle"`
				Outcome record.Outcome
			}
		}
		require.NoError(t, json.Unmarshal(line, &scenario))
		r.outcomes[scenario.Outcome]++
		r.diagnoses = append(r.diagnoses, scenario.Diagnoses...)
		var checks []string
		for _, v := range scenario.Verdicts {
			if v.Outcome == record.Failed && !slices.Contains(checks, v.Check) {
				checks = append(checks, v.Check)
			}
		}
		if scenario.Outcome == record.Failed {
			r.failures = append(r.failures, scenario.Scenario+": "+strings.Join(checks, ", "))
		}
	}
	return r
}

// tally prints each result as it arrives, and counts the results by outcome, such as "caught" or "missed".
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (t *tally) add(p program, variant, word string, r result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[word]++
	fmt.Printf("%-22s %-6s %-12s %s\n", p.name, variant, word, r)
}

func TestDefaultRunCatchesBugsOnly(t *testing.T) {
	if *stormwatch == "" {
		testutil.Unavailable(t, "takes an hour: make test-bugs")
	}
	goPrograms := filepath.Join(t.TempDir(), "programs")
	output, err := exec.CommandContext(t.Context(), "go", "build", "-o", goPrograms, "./go").CombinedOutput()
	require.NoError(t, err, "%s", output)

	total := tally{counts: map[string]int{}}
	t.Cleanup(func() {
		n := total.counts
		fmt.Printf("caught %d of %d bugs, accused %d of %d fixed twins\n",
			n["caught"], n["caught"]+n["missed"], n["accused"], n["accused"]+n["not accused"])
	})
	for _, p := range readTable(t) {
		t.Run(p.name+"/bug", func(t *testing.T) {
			t.Parallel()
			r := p.run(t, goPrograms, "bug")
			if r.failed() {
				total.add(p, "bug", "caught", r)
			} else {
				total.add(p, "bug", "missed", r)
			}
			switch p.diagnosis {
			case "no", "not run":
			case "yes":
				assert.True(t, r.failed(), r.output)
			default:
				assert.Contains(t, r.diagnoses, p.diagnosis, r.output)
			}
		})
		t.Run(p.name+"/fixed", func(t *testing.T) {
			t.Parallel()
			r := p.run(t, goPrograms, "fixed")
			if r.failed() {
				total.add(p, "fixed", "accused", r)
				t.Fatalf("the fixed twin is accused:\n%s", r.output)
			}
			total.add(p, "fixed", "not accused", r)
			assert.Positive(t, r.outcomes[record.Passed], "the fixed twin passed no scenario:\n%s", r.output)
		})
	}
}
