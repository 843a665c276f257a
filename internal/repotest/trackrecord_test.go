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

// trackRecord lists the pages whose rows are tested here. The rows for Go libraries are tested in examples/wild.
var trackRecord = []string{
	"docs/track-record/README.md", "docs/track-record/incidents.md", "docs/track-record/other-programs.md",
	"docs/track-record/kubernetes.md",
}

// fromConda maps a program's file to the binary that it needs, if examples/programs/install can only get it with micromamba.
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
	command string        // without "stormwatch"
	file    string        // the value of its --file, if any
	fails   []string      // the names of the checks; brackets mark flaky failures. Empty: nothing fails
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
		// Only tables with this column are run. TestEtcdBugsFixedBetweenVersions covers the bugs that later etcd versions fixed.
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

// The commands for incidents and etcd's own bugs fail the checks that their rows list, and exit with the matching status.
// Without -all, the commands are only parsed.
func TestTrackRecordCommandsReproduce(t *testing.T) {
	rows, tests := reproductions(t)
	parts, commands := map[string]bool{}, map[string]reproduction{}
	for _, r := range rows {
		if r.file != "" { // the program must be installed first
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

// Real programs in other languages fail as their rows say.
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
			if strings.HasPrefix(r.command, "try 'trial ") { // it waits out its limit twice, and has no tight one
				t.Parallel()
			}
			var env []string
			if r.file == programsDir+"vault.yaml" {
				env = []string{"UNSEAL_KEY=" + strings.TrimSpace(readRepoFile(t, ".build/programs/vault/unseal-key"))}
			}
			requireReproduced(t, r, func(words ...string) (output string, code int) {
				for range 3 { // occasionally a program hangs on its first request, and is not judged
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

// requireReproduced runs the command of a row, and requires that it shows what the row says.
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
		Verdicts     []struct{ Oracle, Outcome string }
		MaxStaleness float64 `json:"max_staleness_ms"`
	}
	require.NoError(t, json.Unmarshal(text, &result), "one scenario in one run")
	var failed, must, may []string
	for _, v := range result.Verdicts {
		if v.Outcome == "failed" {
			failed = append(failed, v.Oracle)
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
		// The schedule fixes the length of the fault, but the time of the last update before it is random.
		require.InDelta(t, r.stale.Seconds(), result.MaxStaleness/1000, 2)
	}
}

// requireTest checks that a line names a test that exists. make test runs it.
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
