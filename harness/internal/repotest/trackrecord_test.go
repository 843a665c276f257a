package repotest

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// trackRecord lists the pages with the full tables of the track record, whose rows each give a command and its result. The rows for Go
// libraries are tested in examples/wild instead.
var trackRecord = []string{"scenarios/README.md", programsDir + "README.md", kubernetesGuide}

// fromConda maps a program's configuration file to the binary that the program needs. It lists only the binaries that
// examples/programs/install cannot get without micromamba.
var fromConda = map[string]string{
	programsDir + "etcdctl-lock.yaml":      ".build/programs/etcd/bin/etcdctl",
	programsDir + "minio.yaml":             ".build/programs/minio-server/bin/minio",
	programsDir + "seaweedfs.yaml":         ".build/programs/seaweedfs/bin/weed",
	programsDir + "vault.yaml":             ".build/programs/vault/bin/vault",
	programsDir + "vault-migrate.yaml":     ".build/programs/vault/bin/vault",
	programsDir + "patronictl-remove.yaml": ".build/programs/etcd/bin/etcdctl",
	programsDir + "traefik.yaml":           ".build/programs/traefik/bin/traefik",
	programsDir + "etcd-grpc-proxy.yaml":   ".build/programs/etcd/bin/etcd",
}

// programsDir is the folder of the programs in other languages.
const programsDir = "examples/programs/"

var programs = flag.Bool("programs", false, "run the programs in "+programsDir+"; run its install script first")

// reproduction is a row of the track record: a command and its expected result.
type reproduction struct {
	part    string
	command string        // the command line without the leading "stormwatch"
	file    string        // the value of the command's --file flag, if any
	fails   []string      // the checks that must fail, if any; a name in parentheses fails only in some runs
	stale   time.Duration // how stale the view became; zero if the row does not say
}

// reproductions returns the rows that have a stormwatch command, and the go test commands in all rows.
func reproductions(t *testing.T) (rows []reproduction, tests []string) {
	t.Helper()
	part, judged := "", false
	var text strings.Builder
	for _, page := range trackRecord {
		text.WriteString(readRepoFile(t, page))
	}
	for line := range strings.Lines(text.String()) {
		if level, heading, _ := strings.Cut(line, " "); level == "#" || level == "##" {
			part = strings.TrimSpace(heading)
		}
		if !strings.HasPrefix(line, "|") {
			judged = false
			continue
		}
		// Only the commands in tables with a "fails" column are run. TestEtcdBugsFixedBetweenVersions covers the bugs that later etcd
		// versions fixed.
		judged = judged || strings.Contains(line, "| fails |")
		for _, quoted := range regexp.MustCompile("`[^`]*`").FindAllString(line, -1) {
			quoted = strings.Trim(quoted, "`")
			if strings.HasPrefix(quoted, "go test ") {
				tests = append(tests, quoted)
			}
			command, ok := strings.CutPrefix(quoted, "stormwatch ")
			if !ok || !judged {
				continue
			}
			cells := strings.Split(line, "|")
			require.Greater(t, len(cells), 4, line)
			r := reproduction{part: part, command: command}
			_, r.file, _ = strings.Cut(command, " --file ")
			for name := range strings.SplitSeq(strings.TrimSpace(cells[3]), ", ") {
				if name != "nothing" {
					r.fails = append(r.fails, name)
				}
			}
			r.stale, _ = time.ParseDuration(strings.TrimSpace(cells[4]))
			rows = append(rows, r)
		}
	}
	return rows, tests
}

// shellWords splits a command as a shell does. Words may be in single quotes.
func shellWords(command string) []string {
	var list []string
	for _, w := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(command, -1) {
		list = append(list, strings.Trim(w, "'"))
	}
	return list
}

// The track record's commands for incidents and for etcd's own bugs must fail the checks that their rows list, and exit with the matching
// status. Outside the nightly tier (-all), the commands are only parsed.
func TestTrackRecordCommandsReproduce(t *testing.T) {
	rows, tests := reproductions(t)
	parts, commands := map[string]bool{}, map[string]reproduction{}
	for _, r := range rows {
		if r.file != "" { // a command with --file needs an installed program, so it is not run here
			require.FileExists(t, filepath.Join(root, r.file))
			continue
		}
		parts[r.part] = true
		if other, twice := commands[r.command]; twice {
			require.Equal(t, other.fails, r.fails, r.command)
			continue
		}
		commands[r.command] = r
		if !testutil.IsNightly() {
			requireValidArgs(t, shellWords(r.command))
			continue
		}
		t.Run(r.command, func(t *testing.T) {
			t.Parallel()
			requireReproduced(t, r, func(words ...string) (string, int) {
				var out bytes.Buffer
				code := cli.Execute(t.Context(), catalogue(), words, &out, &out)
				return out.String(), code
			})
		})
	}
	require.Len(t, parts, 2, "only the incidents and etcd's own bugs need no program")
	require.NotEmpty(t, tests)
	for _, line := range tests {
		requireTest(t, line)
	}
}

// The summary of the track record has no test that runs its commands, so it may show only commands of the full tables.
func TestTrackRecordSummaryQuotesTheTables(t *testing.T) {
	tables := readRepoFile(t, "examples/wild/README.md")
	for _, page := range trackRecord {
		tables += readRepoFile(t, page)
	}
	for _, command := range captures(t, "(?m)^\\| \\[.* (`[^`]+`) \\|$", readRepoFile(t, "docs/track-record.md")) {
		require.True(t, strings.Contains(tables, command), "no full table has the command %s", command)
	}
}

// Each real program in examples/programs must fail exactly the checks that its row in the track record lists.
func TestTrackRecordProgramsReproduce(t *testing.T) {
	rows, _ := reproductions(t)
	rows = slices.DeleteFunc(rows, func(r reproduction) bool { return !strings.HasPrefix(r.file, programsDir) })
	require.NotEmpty(t, rows)
	if !*programs {
		testutil.Unavailable(t, "make test-programs installs and runs them")
	}
	for _, r := range rows {
		t.Run(r.command, func(t *testing.T) {
			if binary, ok := fromConda[r.file]; ok {
				if _, err := os.Stat(filepath.Join(root, binary)); os.IsNotExist(err) {
					t.Skipf("%s is not installed: %sinstall needs micromamba for it", binary, programsDir)
				}
			}
			// A trial spends its time waiting for its limit to pass twice. It has no tight time limit, so it can run in parallel.
			if strings.HasPrefix(r.command, "try 'trial ") {
				t.Parallel()
			}
			var env []string
			if r.file == programsDir+"vault.yaml" {
				env = []string{"UNSEAL_KEY=" + strings.TrimSpace(readRepoFile(t, ".build/programs/vault/unseal-key"))}
			}
			requireReproduced(t, r, func(words ...string) (output string, code int) {
				// Try up to three times, because occasionally a program hangs on its first request, and the run is then not judged.
				for range 3 {
					output, code = runStormwatch(t, root, env, words...)
					if code < 2 {
						break
					}
				}
				return output, code
			})
		})
	}
}

// The README of examples/programs also shows locks with a deadline, whose commands are marked "# passes".
func TestLocksWithADeadlinePass(t *testing.T) {
	testutil.Nightly(t)
	testutil.NeedTool(t, "python3")
	testutil.NeedTool(t, "node")
	for _, command := range captures(t, `(?m)^stormwatch (.*\S) +# passes$`, readRepoFile(t, programsDir+"README.md")) {
		output, code := runStormwatch(t, root, nil, shellWords(command)...)
		require.Zero(t, code, output)
	}
}

// requireReproduced runs the command of a row of the track record, and requires the exit status, the failed checks and the staleness that
// the row gives.
func requireReproduced(t *testing.T, r reproduction, run func(words ...string) (output string, code int)) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "results")
	output, code := run(append(shellWords(r.command), "--json", file)...)
	want := 1
	if len(r.fails) == 0 {
		want = 0
	}
	require.Equal(t, want, code, output)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	var result struct {
		Verdicts []struct {
			Check   string `json:"oracle"`
			Outcome string
		}
		MaxStaleness float64 `json:"max_staleness_ms"`
	}
	require.NoError(t, json.Unmarshal(text, &result), "one scenario in one run")
	var failed, must, may []string
	for _, v := range result.Verdicts {
		if v.Outcome == "failed" {
			failed = append(failed, v.Check)
		}
	}
	for _, name := range r.fails {
		if chance, ok := strings.CutPrefix(name, "("); ok {
			may = append(may, strings.TrimSuffix(chance, ")"))
		} else {
			must = append(must, name)
		}
	}
	require.Subset(t, failed, must, output)
	require.Subset(t, append(slices.Clone(must), may...), failed, output)
	if r.stale > 0 {
		// The staleness may differ by 2 s from the documented value. The schedule fixes the length of the fault, but the time of the last
		// update before the fault is random.
		require.InDelta(t, r.stale.Seconds(), result.MaxStaleness/1000, 2)
	}
}

// requireTest checks that a "go test PACKAGE -run NAME" command names a test that exists. It does not run the test, because make test does.
func requireTest(t *testing.T, line string) {
	t.Helper()
	w := shellWords(line)
	require.Len(t, w, 5, line)
	require.Equal(t, []string{"go", "test"}, w[:2], line)
	require.Equal(t, "-run", w[3], line)
	files, err := filepath.Glob(filepath.Join(root, w[2], "*_test.go"))
	require.NoError(t, err)
	found := slices.ContainsFunc(files, func(file string) bool {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		return strings.Contains(string(text), "\nfunc "+w[4]+"(t *testing.T)")
	})
	require.True(t, found, "no test is called %s in %s", w[4], w[2])
}
