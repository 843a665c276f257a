package runner

import (
	"bytes"
	"context"
	"encoding/gob"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/record"
)

// scriptedWorker returns a worker whose child processes are shell scripts. Each child sends the messages to its parent, and then runs the
// shell command end.
func scriptedWorker(t *testing.T, end string, messages ...childMessage) Worker {
	t.Helper()

	var encoded bytes.Buffer
	encoder := gob.NewEncoder(&encoded)
	for _, m := range messages {
		require.NoError(t, encoder.Encode(m))
	}

	child := filepath.Join(t.TempDir(), "child")
	require.NoError(t, os.WriteFile(child+".gob", encoded.Bytes(), 0o600))
	require.NoError(t, os.WriteFile(child, []byte("#!/bin/sh\nrm \"$"+childSpecEnv+"\"\ncat \"$0.gob\" >&3\n"+end), 0o700))

	return Worker{Binary: child}
}

func programSpec() Spec {
	return Spec{Engine: Engine{Kind: Embedded}, Client: Client{Program: &config.Program{Exec: harness.Exec{Command: "shop"}}}}
}

func TestDeathOfChildAccusesOnlyItsGoCode(t *testing.T) {
	const aborts = `printf 'SIGABRT: abort\n\ngoroutine 0 gp=0x1 m=0 [idle]:\n'; exit 2`
	goCode := Spec{Engine: Engine{Kind: Embedded}, Client: Client{Name: "shop"}}

	for _, c := range []struct {
		spec Spec
		end  string
		want record.Outcome
	}{
		{programSpec(), "exit 1", record.NotJudged},
		{programSpec(), aborts, record.NotJudged},
		{goCode, aborts, record.NotJudged},
		{goCode, "exit 2", record.Failed},
	} {
		r := scriptedWorker(t, c.end).Run(t.Context(), c.spec)
		require.Equal(t, c.want, r.Outcome, r)
	}
}

func TestCrashIsBlamedByItsStack(t *testing.T) {
	spec := Spec{Engine: Engine{Kind: Embedded}, Client: Client{Name: "shop"}}
	crash := func(function string) *harness.Result {
		const header = `[running] {stormwatch: "manager 1"}`
		const logged = `printf 'panic: recovered\n\ngoroutine 1 [running]:\n\nworking...'; `
		script := logged + `printf 'panic: boom\n\ngoroutine 9 ` + header + `:\n` + function + `()\n\t/src/shop.go:7 +0x1d\n'; exit 2`
		return scriptedWorker(t, script).Run(t.Context(), spec)
	}

	r := crash("example.com/shop.Open")
	require.Equal(t, record.Failed, r.Outcome)
	require.Contains(t, fmt.Sprint(r.Verdicts), "panic: boom, in shop.Open (shop.go:7)")

	r = crash("github.com/stormwatch/stormwatch/harness.Run")
	require.Equal(t, record.NotJudged, r.Outcome)
}

// WaitGroup.Go recovers from a panic and panics again, so its own frame is on top of the stack. The crash must still be named after the
// user's function further down.
func TestPanicIsNamedAfterTheUsersFunction(t *testing.T) {
	script := `printf 'panic: boom\n\ngoroutine 9 [running] {stormwatch: "manager 1"}:\n`
	for _, function := range []string{"sync.(*WaitGroup).Go.func1.1", "panic", "example.com/shop.(*Cache).run.func2"} {
		script += function + `()\n\t/src/file.go:7 +0x1d\n`
	}
	r := scriptedWorker(t, script+`'; exit 2`).Run(t.Context(), Spec{Engine: Engine{Kind: Embedded}, Client: Client{Name: "shop"}})
	require.Equal(t, "crash in shop.(*Cache).run", r.Verdicts[0].Finding)
	require.Equal(t, "panic: boom", r.Verdicts[0].Panic)
}

func TestChannelOfAnEarlierRunIsNoCrash(t *testing.T) {
	const script = `printf 'fatal error: receive on synctest channel from outside bubble\n\n` +
		`goroutine 9 [running] {stormwatch: "manager 2"}:\nexample.com/shop.Open()\n\t/src/shop.go:7 +0x1d\n'; exit 2`

	r := scriptedWorker(t, script).Run(t.Context(), Spec{Engine: Engine{Kind: Embedded}, Client: Client{Name: "shop"}})
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.Contains(t, r.Cause, "virtual time does not allow\nin shop.Open (shop.go:7)")
	require.Contains(t, r.Cause, "Create that value each time that your code starts")
}

func TestKilledChildKeepsFailuresButNoPass(t *testing.T) {
	for soFar, want := range map[record.Outcome]record.Outcome{record.Failed: record.Failed, record.Passed: record.NotJudged} {
		checkpoint := &harness.Result{
			Outcome:  soFar,
			Verdicts: []record.Verdict{{Check: "recovery", Outcome: soFar}},
			Trials:   []*harness.Result{{Outcome: soFar}},
		}
		w := scriptedWorker(t, "exec sleep 600", childMessage{Checkpoint: checkpoint}, childMessage{News: "waits"})

		for _, cause := range []error{ErrInterrupted, &timeoutError{time.Minute}} {
			ctx, cancel := context.WithCancelCause(t.Context())
			r := w.RunAll(ctx, []Spec{programSpec()}, func(string) { cancel(cause) })[0]

			require.Equal(t, want, r.Outcome, r)
			require.Equal(t, checkpoint.Failed(), r.Failed())
			require.Equal(t, checkpoint.Trials, r.Trials)
		}
	}
}

func TestTimeLimitAllowsForSlowStarts(t *testing.T) {
	s := programSpec()
	s.Scenario.Schedule = "until 10s"
	s.Client.Program.Ready = time.Hour
	require.Greater(t, s.defaultLimit(), 2*time.Hour, "a program and its rival start one after the other")
}

func TestChildWithoutMemoryGetsNoStackTrace(t *testing.T) {
	err := childError(nil, "fatal error: runtime: out of memory\n\nruntime stack:\nruntime.throw()")
	require.ErrorContains(t, err, "ran out of memory")
	require.NotContains(t, err.Error(), "\n")
}

func TestGoCodeReadsRelativeFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("settings.yaml", []byte("limit: 17"), 0o600))
	worker := scriptedWorker(t, "cat settings.yaml; exit 1")

	for _, kind := range []EngineKind{Virtual, Embedded} {
		r := worker.Run(t.Context(), Spec{Engine: Engine{Kind: kind}, Client: Client{Name: "shop"}})
		require.Contains(t, r.String(), "its last output: limit: 17", kind)
	}
}

func TestStallAfterKnownFailureIsRetried(t *testing.T) {
	for _, c := range []struct {
		known       string
		beforeStall bool
		wantRetries int
	}{
		{"freshness", true, maxStalls},
		{"freshness", false, 0},
		{"leaks", true, 0},
	} {
		failure := record.Verdict{Check: "freshness", Outcome: record.Failed, BeforeStall: c.beforeStall}
		r := &harness.Result{Outcome: record.Failed, Verdicts: []record.Verdict{failure}, Stalled: &harness.StalledError{Late: time.Second}}
		spec := programSpec()
		spec.Known = rank.ParseKnown([]string{c.known})

		retries := 0
		scriptedWorker(t, "", childMessage{Result: r}).RunAll(t.Context(), []Spec{spec}, func(string) { retries++ })
		require.Equal(t, c.wantRetries, retries, c)
	}
}
