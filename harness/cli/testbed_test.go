//go:build unix

package cli

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/keys"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// programFiles together use every key of stormwatch.yaml that describes a program. One file is not enough, because some keys exclude each
// other.
var programFiles = map[string]string{
	"shop.yaml": `{exec: 'true {alpha}', keys: keys.json, view: 'http://127.0.0.1:{port}', owns: a=/a, write: '/k={id}', kinds: none,
  poll: 1s, one-endpoint: true, ready-within: 1s, stop-within: 2s, restart: true, name: shop, env: {A: b}, files: {a: b}, probe: 'true',
  leads: 'true', check: 'true', setup: 'true'}`,
	"proxied.yaml":  `{exec: 'true {alpha}', ask: 'true', works: ^sealed, haproxy: true}`,
	"job.yaml":      `{exec: 'true {alpha}', job: true}`,
	"operator.yaml": `{exec: 'true', kubernetes: true, kube-apiserver: bin/api, crds: crds, any-replica: Pod a/*}`,
}

// testbedCommands has a command line for each command that takes --file. Each line that starts a run injects a fault from which the manager
// "polling" needs time to recover, so that a tiny user limit shows in the output.
var testbedCommands = map[string]string{
	"run":    "run hung-leader",
	"try":    "try 'cluster alpha 3; HangDisk(alpha/leader) for 9s'",
	"replay": "replay 'cluster alpha 3; HangDisk(alpha/leader) for 9s' --plain",
	"shrink": "shrink 'cluster alpha 3; HangDisk(alpha/leader) for 1s at 0s' --plain --brief --tries 1",
	"soak":   "soak --seeds 13 --plain --explain=false",
	"bench":  "bench --case leader-killed --runs 1",
	"lab":    "lab --members 2", // two members are invalid, so the lab exits before it opens a port
}

func callWithFile(t *testing.T, name, content string) callResult {
	t.Helper()
	chdirWithFiles(t, map[string]string{"test.yaml": content, "keys.json": `{"/b": "1"}`})

	return call(t.Context(), shell.Split(testbedCommands[name]+" --file test.yaml")...)
}

func TestTestbedTestsCoverAllKeysAndCommands(t *testing.T) {
	chdirWithFiles(t, programFiles)
	keys := []string{"within", "known", "workload"}
	for name := range programFiles {
		file, err := config.Read(name)
		require.NoError(t, err)
		keys = append(keys, file.Program.Settings()...)
	}
	require.Subset(t, keys, config.Keys())

	for _, cmd := range catalogue().command("stormwatch").Commands() {
		if cmd.Flags().Lookup("file") != nil {
			require.Contains(t, testbedCommands, cmd.Name())
		}
	}
}

func TestProgramKeysReachTheRun(t *testing.T) {
	testutil.Long(t)
	bin := t.TempDir() // the commands look for HAProxy, but no run gets as far as starting it
	require.NoError(t, os.WriteFile(filepath.Join(bin, "haproxy"), []byte("#!/bin/sh\n"), 0o755))
	t.Setenv("PATH", os.Getenv("PATH")+":"+bin)

	for name := range testbedCommands {
		if name == "lab" { // lab starts no child process; TestLabAppliesOrNamesEachKey covers it
			continue
		}

		for file, content := range programFiles {
			if file == "job.yaml" && !slices.Contains(jobCommands, name) {
				continue
			}

			saved := filepath.Join(t.TempDir(), "program.json")
			t.Setenv(envSaveProgram, saved)
			r := callWithFile(t, name, content)

			text, err := os.ReadFile(saved)
			require.NoError(t, err, r.stderr)
			var got config.Program
			require.NoError(t, json.Unmarshal(text, &got))

			want, err := config.Read("test.yaml")
			require.NoError(t, err)
			require.Equal(t, want.Program.Args(), got.Args(), name)
			require.Equal(t, want.Program.Files, got.Files, name)
		}
	}
}

func TestOtherKeysAreAppliedOrNamed(t *testing.T) {
	testutil.Long(t)
	for name := range testbedCommands {
		t.Run(name, func(t *testing.T) {
			want := "--known: open none.txt"
			if slices.Contains([]string{"shrink", "bench", "lab"}, name) {
				want = "ignoring known in test.yaml: " + name + " does not use it"
			}
			chdirWithFiles(t, map[string]string{"test.yaml": "known: none.txt"})
			require.Contains(t, callInterrupted(t, testbedCommands[name]+" --file test.yaml").stderr, want)
			require.Contains(t, callWithFile(t, name, "exec: 'true'\nworkload: none").stderr, `the workload "none"`)

			if name != "lab" { // TestLabAppliesOrNamesEachKey covers the key "within" for lab
				r := callWithFile(t, name, "within: 7ms") // if etcd itself misses this limit, shrink prints it in an error
				require.Regexp(t, `--within 7ms|\s(7ms|0\.01s|0\.007s)\s`, r.stdout+r.stderr)
			}
		})
	}
}

func TestLabAppliesOrNamesEachKey(t *testing.T) {
	got := callWithFile(t, "lab", "{poll: 1s, probe: 'true', restart: true, files: {a: b}}").stderr
	for _, key := range []string{"probe", "restart", "files"} {
		require.Contains(t, got, "warning: "+key+" needs exec")
	}
	require.NotContains(t, got, "poll")

	c := catalogue()
	c.keys = &keys.Loader{}
	f := labFlags{port: 1}
	cmd := &cobra.Command{}
	cmd.SetErr(io.Discard)
	f.clientFlags.add(cmd, c)
	f.within.add(cmd.Flags())
	chdirWithFiles(t, map[string]string{"stormwatch.yaml": "{exec: 'true {alpha}', name: shop, within: 7s}"})
	require.NoError(t, f.resolve(cmd, c))

	o, err := f.options(c)
	require.NoError(t, err)
	require.Equal(t, "shop", o.Candidate.Name)
	require.Equal(t, "7s", o.Candidate.Within.Any.String())
}

func TestUnusedSettingsAreNamed(t *testing.T) {
	chdirWithFiles(t, map[string]string{"stormwatch.yaml": "{exec: 'true {alpha}', check: 'true', workload: counters}"})
	for line, want := range map[string]string{
		"bench":                          "ignoring the result of check",
		"merge night":                    "ignoring stormwatch.yaml",
		"attend":                         "ignoring stormwatch.yaml",
		"try 'workload other; until 1s'": "ignoring workload in stormwatch.yaml",
	} {
		require.Contains(t, callInterrupted(t, line).stderr, want)
	}
}

func TestResumeRefusesOtherSettings(t *testing.T) {
	chdirWithFiles(t, map[string]string{"etcd": "#!/bin/sh", "limit.yaml": "within: 8s"})
	require.NoError(t, os.Chmod("etcd", 0o700))
	callInterrupted(t, "soak --seeds 1 --out night --exec 'true {alpha}' --poll 1s --within 9s --within Kill=3s")

	for flags, want := range map[string]string{
		"":                     "interrupted after 0 of 1",
		"--poll 1s":            "interrupted after 0 of 1",
		"--poll 2s":            "--poll 2s here",
		"--etcd 3.5.21":        "engine: embedded there, process 3.5.21 here",
		"--etcd-binary ./etcd": "/etcd here",
		"--within 5s":          "within: 9s Kill=3s there, 5s here",
		"--file limit.yaml":    "within: 9s Kill=3s there, 8s here",
	} {
		require.Contains(t, callInterrupted(t, "soak --resume --out night "+flags).stderr, want, flags)
	}
}

func TestSoakHoldsWritesOfEveryLockHolder(t *testing.T) {
	for flags, want := range map[string]bool{"": false, "--works sealed": true, "--leads true": true, "--owns a=/a": true} {
		client, err := runner.ParseClient("--exec true " + flags)
		require.NoError(t, err)

		s := clientSoak{testbed: testbed{client: client}}
		require.NoError(t, s.resolve(catalogue()))
		require.Equal(t, want, slices.Contains(s.space().Faults, "HoldWrite"), flags)
	}
}

func TestNamedEngineCountsAPIServers(t *testing.T) {
	f := engineFlags{kind: new(embeddedName)}
	engines, err := f.engines(runner.Client{Program: &config.Program{Exec: harness.Exec{Kubernetes: true}}})
	require.NoError(t, err)
	require.True(t, engines[0].APIServers)
}

func TestSoakWritesOutputsIntoItsDirectory(t *testing.T) {
	testutil.SkipIfShort(t)
	const line = "soak --seeds 13 --plain --out a/n --report a/n/page.html --record link/all.jsonl --junit a/junit.xml --json "
	chdirWithFiles(t, nil)
	require.NoError(t, os.Symlink("a/n", "link"))

	for _, file := range soak.Files("a/n") {
		require.Equal(t, exitUsage, call(t.Context(), strings.Fields(line+file)...).code)
		require.NoDirExists(t, "a")
	}

	r := call(t.Context(), strings.Fields(line+"a/n/summary.json")...)
	require.Equal(t, exitPassed, r.code, r.stderr)
	for _, file := range []string{"a/n/page.html", "a/n/all.jsonl", "a/junit.xml", "a/n/summary.json"} {
		require.FileExists(t, file)
	}
}
