package main

import (
	"bytes"
	"encoding/xml"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// cannotRun has the examples of which only the flags are checked, with the reason.
var cannotRun = map[string]string{
	`--exec|--file|--against|^test |^init`: "it needs the reader's own code",
	`^attend `:                             "it needs the reader's own cluster",
	`^(lab|fault|heal)\b`:                  "it needs fixed ports; the tests of the manual run a lab",
	`^matrix`:                              "it runs the whole catalogue many times",
	`^completion `:                         "it is for a shell to evaluate",
	`^etcd (build|remove)`:                 "it changes the user's cache",
}

// smallNumbers are added to a command's examples, and override their own flags.
var smallNumbers = map[string]string{"bench": "--runs 1", "soak": "--seeds 1-4 --explain=false", "shrink": "--tries 2"}

// preparations are the commands that make the files which a command's examples read.
var preparations = map[string][]string{
	"report": {
		"run leader-killed --record runs.jsonl", "run leader-killed --record night-1.jsonl", "run leader-moved --record night-2.jsonl",
	},
	"merge": {
		"soak --seeds 1-2 --out night", "soak --seeds 1-2 --shard 0/2 --out shard-0", "soak --seeds 1-2 --shard 1/2 --out shard-1",
	},
}

// execute runs a command line, and returns its exit status and its output.
func execute(t *testing.T, words ...string) (int, string) {
	var out, errs strings.Builder
	status := cli.Execute(t.Context(), catalogue(), words, &out, &errs)
	return status, out.String() + errs.String()
}

func TestExamplesOfEveryHelpRun(t *testing.T) {
	testutil.Long(t)
	_, completions := execute(t, "__complete", "")
	commands := regexp.MustCompile(`(?m)^([a-z]+)\t`).FindAllStringSubmatch(completions, -1)
	require.Greater(t, len(commands), 15)

	for _, match := range commands {
		t.Run(match[1], func(t *testing.T) {
			t.Chdir(t.TempDir())
			const incident = "manager naive; fails freshness; watch alpha/leader; 1s for 30s HangDisk(alpha/leader)"
			require.NoError(t, os.Mkdir("failures", 0o700))
			for name, text := range map[string]string{
				"incident.txt": incident, "failures/freshness-naive-17.txt": incident, "known-failures.txt": "stale-watch\n",
			} {
				require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
			}
			for _, line := range preparations[match[1]] {
				status, out := execute(t, strings.Fields(line)...)
				require.Zero(t, status, out)
			}

			for _, example := range examplesOf(t, match[1]) {
				runExample(t, example)
			}
		})
	}
}

// examplesOf returns the examples in a command's help, without the program's name and without what only a shell understands. Those of the
// command help are the examples of the whole program.
func examplesOf(t *testing.T, command string) (examples []string) {
	words := []string{command, "--help"}
	if command == "help" {
		words = words[1:]
	}
	_, help := execute(t, words...)
	_, help, _ = strings.Cut(strings.ReplaceAll(help, "\\\n", ""), "Examples:\n")
	help, _, _ = strings.Cut(help, "\n\n")

	example := regexp.MustCompile(`(?m)^  (?:source <\()?stormwatch\S* (.*?)(?:\)| +[#|] .*)?$`)
	for _, match := range example.FindAllStringSubmatch(help, -1) {
		examples = append(examples, match[1])
	}
	require.NotEmpty(t, help)
	return examples
}

func runExample(t *testing.T, example string) {
	words := shell.Split(regexp.MustCompile(`--for \w+`).ReplaceAllString(example, "--for 5s"))
	words = append(words, strings.Fields(smallNumbers[words[0]])...)
	for pattern, why := range cannotRun {
		if regexp.MustCompile(pattern).MatchString(example) {
			t.Logf("checking only the flags of %q, since %s", example, why)
			words = slices.Insert(words, 1, "--help")
		}
	}

	want := 0
	if showsBug := strings.Contains(example, "naive"); showsBug && slices.Contains([]string{"run", "soak", "replay"}, words[0]) {
		want = 1
	}
	status, out := execute(t, words...)
	require.Equal(t, want, status, "%s\n%s", example, out)
}

// closingPipe is a pipe whose reader leaves after the first write, as head does.
type closingPipe struct{ wasWritten bool }

func (p *closingPipe) Write(b []byte) (int, error) {
	if p.wasWritten {
		return 0, syscall.EPIPE
	}
	p.wasWritten = true
	return len(b), nil
}

func TestClosedPipeEndsTheRunsAndSavesThem(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Chdir(t.TempDir())
	words := []string{"run", "pull-request", "--manager", "reference", "--workers", "1", "--junit", "runs.xml"}
	require.Equal(t, 3, cli.Execute(t.Context(), catalogue(), words, io.Discard, new(closingPipe)))

	text, err := os.ReadFile("runs.xml")
	require.NoError(t, err)
	require.NoError(t, xml.Unmarshal(text, new(struct{})))
	require.Contains(t, string(text), "<testcase")
	require.Less(t, bytes.Count(text, []byte("<testcase")), 10)
}
