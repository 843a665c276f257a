package soak

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestSoakSavesEachOldProblemOnce(t *testing.T) {
	statuses := []string{rank.Old, rank.NoWorse, rank.New}
	c := testConfig(t.TempDir())
	c.Last, c.Workers, c.Explain = 9, 1, nil
	c.Run = func(_ context.Context, seed uint64, _ schedule.Schedule) *harness.Result {
		status := statuses[seed%3]
		v := record.Verdict{Check: "freshness", Outcome: record.Failed, Diagnosis: "stale-watch", Baseline: status}
		v.Known = status != rank.New
		return &harness.Result{Seed: seed, Outcome: record.Failed, Verdicts: []record.Verdict{v}}
	}
	c.Save = func(_ schedule.Schedule, r *harness.Result, v record.Verdict) string {
		return fmt.Sprint(v.Baseline, " ", r.Seed)
	}
	require.NoError(t, Run(t.Context(), c))

	var files []string
	for _, l := range linesOf(t, c.Dir) {
		if file := l.Failed[0].File; file != "" {
			files = append(files, file)
		}
	}
	require.ElementsMatch(t, []string{"no worse 1", "old 3"}, files)
}

// keepCommands makes a soak of seed 1, with a problem for each check. Each problem has the given steps as its shrunk schedule. It returns
// the commands that the summary prints for keeping those schedules.
func keepCommands(t *testing.T, dir, steps string, checks ...string) (commands []string) {
	t.Helper()
	c := testConfig(dir)
	c.Last = 1
	c.Run = func(context.Context, uint64, schedule.Schedule) *harness.Result {
		r := &harness.Result{Outcome: record.Failed, Again: "stormwatch try 'until 1s'"}
		for _, check := range checks {
			r.Verdicts = append(r.Verdicts, record.Verdict{Check: check, Outcome: record.Failed})
		}
		return r
	}
	c.Explain = explainEach(func(_ context.Context, _ uint64, _ schedule.Schedule, f Failure) Explained {
		file := f.Check + "-mine-1.txt"
		text := fmt.Sprintf("# evidence from %s\nseed 1\nfails %s\n%s\n", dir, f.Check, steps)
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
		return Explained{Kind: "Kill", File: file}
	})
	require.NoError(t, Run(t.Context(), c))
	s, _, err := Merge(dir)
	require.NoError(t, err)
	var out strings.Builder
	s.Print(&out)
	commands = regexp.MustCompile(`mkdir .*`).FindAllString(out.String(), -1)
	require.Len(t, commands, len(checks))
	return commands
}

func TestKeepCommandsKeepEachScheduleOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("go.mod", []byte("// Created by stormwatch init\nmodule shop\n"), 0o600))
	const kill, freeze = "0s for 9s Kill(alpha/m1)", "0s for 9s Freeze(alpha/m1)"
	commands := keepCommands(t, "first night", kill, "freshness", "honesty")
	commands = append(commands, keepCommands(t, "second night", freeze, "freshness")...)
	commands = append(commands, keepCommands(t, "third night", kill, "freshness")...)
	keep := func() (files, texts []string) {
		for _, command := range commands {
			_ = exec.CommandContext(t.Context(), "sh", "-c", command).Run() // some versions of cp -n fail if the file exists
		}
		files, err := filepath.Glob("testdata/failures/*")
		require.NoError(t, err)
		for _, file := range files {
			require.Regexp(t, `^(freshness|honesty)-mine-1-[0-9a-f]{8}\.txt$`, filepath.Base(file))
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			texts = append(texts, string(text))
		}
		return files, texts
	}

	files, texts := keep()
	require.Len(t, files, 2)
	require.Contains(t, strings.Join(texts, ""), kill)
	require.Contains(t, strings.Join(texts, ""), freeze)

	require.NoError(t, os.WriteFile(files[0], []byte("edited"), 0o600))
	_, texts = keep()
	require.Equal(t, "edited", texts[0])
}
