//go:build unix

package cli

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// outputFlags are the flags that may name a file to write.
var outputFlags = []string{"json", "report", "record", "junit", "plot", "schedule", "out"}

// fileFlags returns the names of the flags that take a file, according to the placeholder in their help text.
func fileFlags(flags *pflag.FlagSet) (names []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if value, _ := pflag.UnquoteUsage(f); value == "file" {
			names = append(names, f.Name)
		}
	})

	return names
}

// callInterrupted runs a command line with a cancelled context, so that the command stops before its first run. The line must not use
// --keys, because the cancellation would already abort the reading of the keys.
func callInterrupted(t *testing.T, line string) callResult {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	return call(ctx, shell.Split(line)...)
}

// spellings returns several paths that all lead to one file in the current folder. The first two end in .svg, so that --plot accepts them.
func spellings(t *testing.T, file string) []string {
	t.Helper()
	absolute, err := filepath.Abs(file)
	require.NoError(t, err)

	dir := t.TempDir()
	require.NoError(t, os.Symlink(absolute, dir+"/symbolic.svg"))
	require.NoError(t, os.Link(absolute, dir+"/hard.svg"))
	require.NoError(t, os.Symlink(filepath.Dir(absolute), dir+"/folder"))

	return []string{dir + "/symbolic.svg", dir + "/hard.svg", dir + "/folder/" + filepath.Base(file), file, absolute, "./app/..//" + file}
}

func TestEveryFileFlagIsInputOrOutput(t *testing.T) {
	known := slices.Concat(inputFlags, outputFlags, []string{"keys", "etcd-binary"})
	for _, cmd := range catalogue().command("stormwatch").Commands() {
		require.Subset(t, known, fileFlags(cmd.Flags()), cmd.Name())
	}
}

func TestNoOutputReplacesAnInput(t *testing.T) {
	testutil.Long(t)
	chdirWithFiles(t, map[string]string{
		"stormwatch.yaml":  "within: 30s",
		"keys.json":        `{"/a": "1"}`,
		"known.txt":        "stale-watch",
		"incident.txt":     "until 1s",
		"token":            "0123456789abcdef",
		"bin/server":       "#!/bin/sh",
		"my probe.sh":      "true",
		"crds/a/shop.yaml": "kind: CustomResourceDefinition",
		"app/shop.yaml":    "exec: sh shop.sh --config=shop.conf {alpha}\nkeys: keys.json\nknown: known.txt\nenv: {CA: ca.pem}",
		"app/keys.json":    `{"/a": "1"}`,
		"app/known.txt":    "stale-watch",
		"app/shop.sh":      "true",
		"app/shop.conf":    "debug",
		"app/ca.pem":       "ca",
		"night/soak.json":  `{"version": 1, "engine": "embedded", "manager": "--exec 'true {alpha}' --keys keys.json"}`,
		"night/runs.jsonl": "\n",
	})
	require.NoError(t, os.Chmod("bin/server", 0o700))
	writeRecord(t, "runs.jsonl")
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()

	// inputs maps extra arguments of a command to the files that the command reads because of them.
	type inputs map[string][]string
	withTestbed := func(own inputs) inputs {
		maps.Copy(own, inputs{
			"--file app/shop.yaml": {"app/shop.yaml", "app/keys.json", "app/known.txt", "app/shop.sh", "app/shop.conf", "app/ca.pem"},

			"--file app/shop.yaml --keys keys.json":                            {"keys.json"},
			`--exec true --keys keys.json --probe 'sh "my probe.sh"'`:          {"keys.json", "my probe.sh"},
			"--exec true --kubernetes --crds crds --kube-apiserver bin/server": {"crds/a/shop.yaml", "bin/server"},
			"--etcd-binary bin/server":                                         {"bin/server"},
		})
		return own
	}
	commands := map[string]struct {
		args   string
		inputs inputs
	}{
		"run":    {"calm", withTestbed(inputs{"--known known.txt": {"known.txt"}})},
		"try":    {"incident.txt", withTestbed(inputs{"--known known.txt": {"known.txt", "incident.txt"}})},
		"replay": {"incident.txt --plain", withTestbed(inputs{"--known known.txt": {"known.txt", "incident.txt"}})},
		"shrink": {"incident.txt --plain", withTestbed(inputs{"": {"incident.txt"}})},
		"soak":   {"--for 1s --plain", withTestbed(inputs{"--resume --out night": {"night/soak.json", "night/runs.jsonl", "keys.json"}})},
		"bench":  {"--runs 1", withTestbed(inputs{})},
		"lab":    {"--members 2", withTestbed(inputs{"--token-file token --keys keys.json": {"token", "keys.json"}})},
		"attend": {"--endpoints " + server.URL + " --for 1s --probe 'sh app/shop.sh'", inputs{
			"--user me --password-file token": {"token", "app/shop.sh"},
		}},
		"merge":   {"night", inputs{"--known known.txt": {"known.txt", "night/soak.json", "night/runs.jsonl"}}},
		"report":  {"runs.jsonl", inputs{"": {"runs.jsonl"}}},
		"matrix":  {"--scenario calm", inputs{}},
		"explain": {"calm", inputs{}},
		"list":    {"", inputs{}},
		"version": {"", inputs{}},
	}

	for _, cmd := range catalogue().command("stormwatch").Commands() {
		flags := slices.DeleteFunc(fileFlags(cmd.Flags()), func(name string) bool { return !slices.Contains(outputFlags, name) })
		if len(flags) == 0 {
			continue
		}

		t.Run(cmd.Name(), func(t *testing.T) {
			test, ok := commands[cmd.Name()]
			require.True(t, ok, "the command writes files, so it needs a row")
			test.inputs[""] = append(test.inputs[""], "stormwatch.yaml")

			for args, files := range test.inputs {
				for _, file := range files {
					requireProtected(t, cmd.Name()+" "+test.args+" "+args, flags, file)
				}
			}
		})
	}
}

// requireProtected requires that the command in line refuses to overwrite file, which is one of its inputs. It passes the file to each of
// the output flags, and tries every spelling of the path with the first flag.
func requireProtected(t *testing.T, line string, flags []string, file string) {
	t.Helper()
	before, err := os.ReadFile(file)
	require.NoError(t, err)

	paths := spellings(t, file)
	for _, flag := range flags {
		for _, path := range paths {
			args := append(shell.Split(line), "--"+flag, path)
			got := call(t.Context(), args...)
			require.Contains(t, got.stderr, path+" is a file that the command reads", args)
			require.Equal(t, exitUsage, got.code, args)
		}
		paths = paths[:1]
	}

	after, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(before), string(after))
}

// writeRecord writes a file as --record does.
func writeRecord(t *testing.T, name string) {
	t.Helper()
	var files outputs
	saver, err := (&saveFlags{runs: name}).open(&files)
	require.NoError(t, err)

	saver.save(&harness.Result{Scenario: "calm", Outcome: record.Passed}, "", nil)
	files.close(&err)
	require.NoError(t, err)
}

func TestNoOutputReplacesStandardInput(t *testing.T) {
	testutil.SkipIfShort(t)
	inputs := map[string]string{"try -": "until 1s"}
	if runtime.GOOS == "linux" { // keys from a pipe need /dev/shm
		inputs["run calm --exec true --keys -"] = `{"/a": "1"}`
	}
	for line, content := range inputs {
		chdirWithFiles(t, map[string]string{"input": content})
		input, err := os.Open("input")
		require.NoError(t, err)

		cmd := cliCommand(t, strings.Fields(line+" --json input")...)
		cmd.Stdin = input
		require.Contains(t, runToEnd(t, cmd).stderr, "input is a file that the command reads as standard input")
		require.NoError(t, input.Close())
	}
}

func TestOutputMayReplaceOtherFilesAmongCRDs(t *testing.T) {
	chdirWithFiles(t, map[string]string{"shop.yaml": "kind: CustomResourceDefinition", "results.json": "{}"})
	require.Contains(t, callInterrupted(t, "run calm --exec true --kubernetes --crds . --json results.json").stderr, "interrupted")
}
