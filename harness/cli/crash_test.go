package cli

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A manager that ends the process of its run has failed, and the evidence says how.
func TestManagerCrashFailsRun(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Setenv("GOTRACEBACK", "none") // the user's settings must not hide the cause
	t.Setenv("GODEBUG", "tracebacklabels=0")
	for how, evidence := range map[string]string{
		"panic": `panic: strings: negative Repeat count, in strings\.Repeat \(strings\.go:\d+\) < cli\.newDying \(catalogue_test\.go:\d+\)`,
		"timer": `panic: strings: negative Repeat count, in strings\.Repeat \(strings\.go:\d+\) < cli\.newDying\.func\d+ ` +
			`\(catalogue_test\.go:\d+\) < time.goFunc \(sleep.go:\d+\)`,
		"fatal": `fatal error: sync: unlock of unlocked mutex, in sync\..* < cli\.newDying \(catalogue_test\.go:\d+\)`,
		"loop": `fatal error: endless loop: the manager ran for 5s without a pause, and virtual time stood still, in .* < ` +
			`cli\.newDying \(catalogue_test\.go:\d+\)`,
		"exit": `os\.Exit\(1\) ended the process; its last output: .* the session is lost`,
	} {
		t.Run(how, func(t *testing.T) {
			if how == "loop" {
				testutil.Nightly(t)
			}
			t.Setenv(envCrashMode, how)
			runs := filepath.Join(t.TempDir(), "runs.jsonl")
			c := call(t.Context(), "run", "calm", "--manager", "dying", "--record", runs, "--json", runs+".json", "--verbose")
			require.Equal(t, exitFailed, c.code, c.stdout+c.stderr)
			require.Regexp(t, `(?m)^calm +virtual +dying +counters .* FAILED: no crash$`, c.stdout)
			require.Regexp(t, `(?m)^  no crash: `+evidence+`$`, c.stdout)
			results, err := os.ReadFile(runs + ".json")
			require.NoError(t, err)
			require.Contains(t, string(results), `"verdicts":[{"oracle":"no crash","outcome":"failed",`)
			run := mustReadRuns(t, runs)[0]
			require.Equal(t, record.Failed, run.Outcome)
			require.Equal(t, "no crash", run.Verdicts[0].Oracle)
			require.Regexp(t, evidence, run.Verdicts[0].Evidence)
		})
	}
}

func TestWorkloadPanicIsNotJudged(t *testing.T) {
	t.Setenv(envCrashMode, "workload")
	c := call(t.Context(), "run", "calm", "--manager", "dying")
	require.Equal(t, exitNotJudged, c.code, c.stdout)
	require.Contains(t, c.stdout, "not judged: the run's process died: panic: strings: negative Repeat count")
}

// A replay build has no preemption, so it cannot detect a loop. An idle program simulates such a build here.
func TestEndlessLoopFailsInReplayBuild(t *testing.T) {
	testutil.Nightly(t)
	t.Setenv(envCrashMode, "loop")
	stuck := filepath.Join(t.TempDir(), "stuck")
	require.NoError(t, os.WriteFile(stuck, []byte("#!/bin/sh\nexec sleep 600\n"), 0o700))
	o := runner.Spec{
		Scenario: runner.ScenarioRef{Name: "calm"}, Engine: virtualEngine, Client: runner.Client{Name: "dying"},
		Workload: "counters", Seed: 1, Limit: time.Second,
	}
	r := runner.Worker{Binary: stuck}.Run(t.Context(), o)
	require.Equal(t, []string{"no crash"}, r.FailedOracles(), r)
	require.Contains(t, r.String(), "endless loop")
	o.Client.Name = "watching"
	r = runner.Worker{Binary: stuck}.Run(t.Context(), o)
	require.Equal(t, record.NotJudged, r.Outcome, "what a run does that is made again says nothing of the seed")
}
