package cli

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/batch"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// If a manager crashes the process of its run, the run fails the check "no crash", and the evidence says how the process ended.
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
			require.Equal(t, "no crash", run.Verdicts[0].Check)
			require.Regexp(t, evidence, run.Verdicts[0].Evidence)
		})
	}
}

func TestPasswordInAPanicIsHidden(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, how := range []string{"panic", "recovered", "exit", "workload"} {
		t.Run(how, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv(envCrashMode, "secret "+how)
			t.Setenv("GITHUB_ACTIONS", "true")
			t.Setenv("GITHUB_STEP_SUMMARY", "summary.md")

			c := call(t.Context(), "run", "calm", "--manager", "dying",
				"--json", "runs.json", "--record", "runs.jsonl", "--junit", "runs.xml", "--report", "runs.html")
			require.Contains(t, c.stdout, "dial postgres://***@db/orders")
			require.Regexp(t, `::(error|warning) .*postgres://`, c.stderr)
			require.NotContains(t, c.stdout+c.stderr, "sesame")
			for _, file := range []string{"summary.md", "runs.json", "runs.jsonl", "runs.xml", "runs.html"} {
				require.NotContains(t, readText(t, file), "sesame", file)
			}
		})
	}
}

func TestWorkloadPanicIsNotJudged(t *testing.T) {
	t.Setenv(envCrashMode, "workload")
	c := call(t.Context(), "run", "calm", "--manager", "dying")
	require.Equal(t, exitNotJudged, c.code, c.stdout)
	require.Contains(t, c.stdout, "not judged: the run's process died: panic: strings: negative Repeat count")
}

// A replay build cannot preempt a goroutine, so most endless loops just make it hang. The runner then repeats the run in an
// ordinary build to find the loop. Here a script that only sleeps stands in for the hung replay build.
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
	require.Equal(t, []string{"no crash"}, r.FailedChecks(), r)
	require.Contains(t, r.String(), "endless loop")
	o.Client.Name = "watching"
	r = runner.Worker{Binary: stuck}.Run(t.Context(), o)
	require.Equal(t, record.NotJudged, r.Outcome, "what a run does that is made again says nothing of the seed")
}

func TestCountsAgreeWithExitStatus(t *testing.T) {
	unjudged := &harness.Result{Outcome: record.NotJudged}
	results := []*harness.Result{{Outcome: record.Failed, Known: true, Trials: []*harness.Result{unjudged}}}
	require.NotEmpty(t, batch.Unjudged(results))
	require.Equal(t, "0 passed, 0 failed, 1 not judged", batch.Counts(results))
}

func TestCrashEndsOnlyItsTrial(t *testing.T) {
	testutil.Long(t)
	t.Setenv(envCrashMode, "watch")
	results := filepath.Join(t.TempDir(), "results.json")
	c := call(t.Context(), "run", "trials", "--manager", "dying", "--json", results)
	require.Equal(t, exitFailed, c.code, c.stdout+c.stderr)
	require.Contains(t, c.stdout, "negative Repeat count")
	require.Regexp(t, `The trial's fault was \w+: .*one watch of the client`, c.stdout)
	require.Regexp(t, `trials: [1-9]\d* trials? passed, [1-9]`, c.stdout)

	text, err := os.ReadFile(results)
	require.NoError(t, err)
	require.Contains(t, string(text), `"ended_run":true`)
	require.NotContains(t, string(text), `"outcome":"not judged"`)

	c = call(t.Context(), "run", "trials", "--manager", "dying", "--first")
	require.Equal(t, exitFailed, c.code, c.stdout+c.stderr)
	require.Contains(t, c.stdout, "passed, 1 failed\ntrials: because of --first")

	list := filepath.Join(t.TempDir(), "known.txt")
	require.NoError(t, os.WriteFile(list, []byte("no crash: crash\nrecovery\n"), 0o600))
	c = call(t.Context(), "run", "trials", "--manager", "dying", "--known", list, "--first")
	require.Equal(t, exitPassed, c.code, c.stdout+c.stderr)
	require.NotContains(t, c.stdout, "because of --first")
	require.Regexp(t, `not tested: the rest of \d+ trials? of trials`, c.stdout)
}

// Two shell scripts stand in for the builds. The ordinary build dies in an endless loop, and the replay build prints that it was started.
func TestBusyLoopIsRepeatedInReplayBuild(t *testing.T) {
	script := func(text string) string {
		file := filepath.Join(t.TempDir(), "child")
		require.NoError(t, os.WriteFile(file, []byte("#!/bin/sh\nrm \"$STORMWATCH_CHILD_ORDER\"\n"+text), 0o700))
		return file
	}
	plain := script(`printf 'fatal error: endless loop\n\ngoroutine 9 [running] {stormwatch: "manager 1"}:\n` +
		`example.com/shop.follow()\n\t/src/shop.go:7 +0x1d\n'; exit 2`)
	replayed := script(`echo "replayed, inexact: $STORMWATCH_INEXACT"; exit 1`)
	spec := runner.Spec{Scenario: runner.ScenarioRef{Name: "calm"}, Engine: virtualEngine, Client: runner.Client{Name: "dying"}}

	b := &batchRunner{unsticks: true, replayBuild: func() string { return replayed }}
	r := b.runSpec(t.Context(), runner.Worker{Binary: plain}, spec, func(string) {})
	require.Contains(t, r.String(), "replayed, inexact: 1")
}

func TestWaitOutsideTheRunEndsOnlyThatClientsRuns(t *testing.T) {
	testutil.Long(t)
	t.Setenv(envCrashMode, "channel")
	t.Setenv(runner.PlainEnv, "")
	c := call(t.Context(), "run", "calm", "hung-leader", "--manager", "dying,polling", "--workers", "1")
	require.Equal(t, exitNotJudged, c.code, c.stdout+c.stderr)
	require.Contains(t, c.stdout, "create the channel each time that your code starts")
	require.Contains(t, c.stdout, "not run, since the client has stopped virtual time in calm")
	require.Contains(t, c.stdout, "2 passed, 0 failed, 0 not judged")
	require.NotContains(t, c.stderr, "recompiling", "a replay build cannot help")
}
