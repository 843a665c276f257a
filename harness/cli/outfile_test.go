package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/search/soak"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A usage error, however late it is noticed, must leave existing files intact and create no new ones.
func TestUsageErrorLeavesFilesUnchanged(t *testing.T) {
	testutil.Long(t)
	dir := t.TempDir()
	nowhere := filepath.Join(dir, "no", "such", "folder")
	merged := writeShard(t, soak.Shard{}, soak.Line{Seed: 2, Outcome: record.Passed})
	notRuns := filepath.Join(dir, "notes")
	require.NoError(t, os.WriteFile(notRuns, []byte("buy milk"), 0o600))
	runs := filepath.Join(dir, "runs.jsonl")
	require.Equal(t, exitPassed, call(t.Context(), "run", "calm", "--record", runs).code)
	kept := []string{"--report", "page.html", "--record", "kept.jsonl", "--junit", "junit.xml"}
	written := append([]string{"--json", "results.jsonl"}, kept...)
	hang := "HangDisk(alpha/leader) for 2s"
	for name, c := range map[string]struct {
		args, files []string
		failpoint   bool // whether to set an invalid failpoint, which is noticed only after a run has started
	}{
		"run writes nothing for an unknown scenario":              {args: []string{"run", "hung"}, files: written},
		"run writes nothing if one output is in a missing folder": {args: []string{"run", "calm", "--junit", nowhere}, files: written[:6]},
		"run writes nothing if two flags name the same file": {
			args:  []string{"run", "calm", "--record", "results.jsonl"},
			files: []string{"--json", "results.jsonl", "--junit", "junit.xml"},
		},
		"run writes nothing for an invalid failpoint": {args: []string{"run", "calm"}, files: written, failpoint: true},
		"run on both engines writes nothing for an invalid failpoint": {
			args: []string{"run", "calm", "--engine", "all"}, files: written, failpoint: true,
		},
		"try writes nothing for an unknown cluster":         {args: []string{"try", "HangDisk(gamma/leader)"}, files: written},
		"try writes nothing for an invalid failpoint":       {args: []string{"try", hang}, files: written, failpoint: true},
		"replay writes nothing for a missing schedule file": {args: []string{"replay", "none.txt", "--plain"}, files: written},
		"replay writes nothing for an invalid failpoint": {
			args: []string{"replay", hang, "--plain"}, files: written, failpoint: true,
		},
		"shrink writes nothing for an unknown manager": {
			args: []string{"shrink", hang, "--manager", "poling"}, files: []string{"--json", "shrunk.json"},
		},
		"shrink writes nothing for a schedule that passes": {
			args: []string{"shrink", hang, "--plain", "--brief"}, files: []string{"--json", "shrunk.json"},
		},
		"matrix writes nothing for an unknown manager": {args: []string{"matrix", "--manager", "poling"}, files: written},
		"matrix writes nothing if one output is in a missing folder": {
			args: []string{"matrix", "--scenario", "calm", "--junit", nowhere}, files: written[:6],
		},
		"matrix writes nothing for an invalid failpoint": {
			args: []string{"matrix", "--scenario", "calm", "--manager", "polling"}, files: written,
			failpoint: true,
		},
		"soak writes nothing if its directory holds unrelated files": {
			args: []string{"soak", "--seeds", "1-2", "--out", dir, "--plain"}, files: kept,
		},
		"soak writes nothing when it resumes with different parameters": {
			args: []string{"soak", "--seeds", "1-3", "--out", merged, "--resume", "--plain"}, files: kept,
		},
		"soak writes nothing if one output is in a missing folder": {
			args:  []string{"soak", "--seeds", "1-3", "--out", filepath.Join(dir, "new"), "--junit", nowhere},
			files: kept[:4],
		},
		"bench writes nothing for an unknown manager": {
			args:  []string{"bench", "--manager", "poling"},
			files: []string{"--json", "bench.jsonl", "--plot", "bench.svg"},
		},
		"bench writes nothing if one output is in a missing folder": {
			args: []string{"bench", "--json", nowhere}, files: []string{"--plot", "bench.svg"},
		},
		"bench writes nothing for an invalid failpoint": {
			args:  []string{"bench", "--case", "leader-killed", "--runs", "1"},
			files: []string{"--json", "bench.jsonl", "--plot", "bench.svg"}, failpoint: true,
		},
		"merge writes nothing for a directory that holds no soak": {
			args: []string{"merge", dir}, files: []string{"--json", "summary.json", "--plot", "soak.svg"},
		},
		"merge writes nothing if one output is in a missing folder": {
			args: []string{"merge", merged, "--json", nowhere}, files: []string{"--plot", "soak.svg"},
		},
		"merge writes nothing for an unsupported plot format": {
			args: []string{"merge", merged, "--plot", "soak.txt"}, files: []string{"--json", "summary.json"},
		},
		"report writes nothing if one input is missing": {
			args: []string{"report", runs, "none.jsonl"}, files: []string{"--out", "page.html"},
		},
		"report writes nothing if one input holds no recorded runs": {
			args: []string{"report", runs, notRuns}, files: []string{"--out", "page.html"},
		},
		"lab writes nothing for an even number of members": {
			args:  []string{"lab", "--members", "2", "--port", "25000"},
			files: append([]string{"--schedule", "done.txt"}, kept...),
		},
		"lab writes nothing for two clusters with the same name": {
			args:  []string{"lab", "--clusters", "alpha,alpha", "--port", "25000"},
			files: append([]string{"--schedule", "done.txt"}, kept...),
		},
		"lab writes nothing for an unknown workload": {
			args:  []string{"lab", "--workload", "none", "--port", "25000"},
			files: append([]string{"--schedule", "done.txt"}, kept...),
		},
		"lab writes nothing for a port that is out of range": {
			args: []string{"lab", "--port", "65536"}, files: append([]string{"--schedule", "done.txt"}, kept...),
		},
		"list writes nothing for --faults together with --managers": {
			args: []string{"list", "--faults", "--managers"}, files: []string{"--json", "list.jsonl"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.failpoint {
				t.Setenv("GO_FAILPOINTS", `stormwatch/gamma/m1/wal-save=return("hang")`)
			}
			for _, there := range []bool{true, false} {
				t.Chdir(t.TempDir())
				args := append([]string{}, c.args...)
				for i := 0; i < len(c.files); i += 2 {
					args = append(args, c.files[i], c.files[i+1])
					if there {
						require.NoError(t, os.WriteFile(c.files[i+1], []byte("precious"), 0o600))
					}
				}
				got := call(t.Context(), args...)
				require.Equal(t, exitUsage, got.code, "%s%s", got.stdout, got.stderr)
				for i := 1; i < len(c.files); i += 2 {
					if !there {
						require.NoFileExists(t, c.files[i])
						continue
					}
					text, err := os.ReadFile(c.files[i])
					require.NoError(t, err)
					require.True(t, string(text) == "precious", "%s is not as it was: %s", c.files[i], got.stderr)
				}
			}
		})
	}
}

func TestEmptyPlotLeavesFileUnchanged(t *testing.T) {
	dir := t.TempDir()
	old, none := filepath.Join(dir, "old.png"), filepath.Join(dir, "none.png")
	require.NoError(t, os.WriteFile(old, []byte("precious"), 0o600))
	for _, name := range []string{old, none} {
		var files outputs
		p, err := files.openPlot(name)
		require.NoError(t, err)
		require.NoError(t, p.draw(nil))
		files.close(&err)
		require.NoError(t, err)
	}
	kept, err := os.ReadFile(old)
	require.NoError(t, err)
	require.Equal(t, "precious", string(kept))
	require.NoFileExists(t, none)
}

func TestOutputCannotOverwriteInput(t *testing.T) {
	testutil.SkipIfShort(t)
	dir := t.TempDir()
	t.Chdir(dir) // report checks that it can write its page here
	schedule := filepath.Join(dir, "incident.txt")
	require.NoError(t, os.WriteFile(schedule, []byte("HangDisk(alpha/leader) for 2s\n"), 0o600))
	merged := writeShard(t, soak.Shard{}, soak.Line{Seed: 2, Outcome: record.Passed})
	params := filepath.Join(merged, "soak.json")
	text, err := os.ReadFile(params)
	require.NoError(t, err)
	// A soak can resume only with a manager of the catalogue, so replace "mine" with "polling" in its parameters.
	require.NoError(t, os.WriteFile(params, bytes.ReplaceAll(text, []byte("mine"), []byte("polling")), 0o600))
	known := filepath.Join(dir, "known.txt")
	require.NoError(t, os.WriteFile(known, []byte("freshness: Kill\n"), 0o600))
	runs := filepath.Join(dir, "runs.jsonl")
	require.Equal(t, exitPassed, call(t.Context(), "run", "calm", "--record", runs).code)
	for file, lists := range map[string][][]string{
		schedule: {{"try", schedule, "--json", schedule}, {"replay", schedule, "--plain", "--record", schedule}},
		runs:     {{"report", runs, "--out", runs}, {"report", runs, "--junit", runs}},
		known:    {{"merge", merged, "--known", known, "--json", known}},
		filepath.Join(merged, "runs.jsonl"): {
			{"merge", merged, "--json", filepath.Join(merged, "runs.jsonl")},
			{"soak", "--out", merged, "--resume", "--plain", "--record", filepath.Join(merged, "runs.jsonl")},
		},
	} {
		before, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, args := range lists {
			c := call(t.Context(), args...)
			require.Equal(t, exitUsage, c.code, "%q: %s", args, c.stderr)
			require.Contains(t, c.stderr, ": "+file+" is a file that the command reads")
			after, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Equal(t, string(before), string(after))
		}
	}
}

func TestOutputFileMayBeDevice(t *testing.T) {
	testutil.SkipIfShort(t)
	for range 2 {
		c := call(t.Context(), "list", "--json", os.DevNull)
		require.Equal(t, exitPassed, c.code, c.stderr)
	}
	c := call(t.Context(), "run", "calm", "--record", os.DevNull, "--json", os.DevNull)
	require.Equal(t, exitPassed, c.code, "a device may be named twice: %s", c.stderr)
}
