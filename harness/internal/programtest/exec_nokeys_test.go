//go:build unix

package programtest

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const noKeysAdvice = "it watches or reads only /app/*, where no key exists. Add keys with --keys FILE"

// TestEmptyPrefixProgram is a program that runs in a child process and reads an empty prefix. If its second argument is empty, it then
// exits. Otherwise it watches the prefix, and writes a key there once the file named by that argument exists.
func TestEmptyPrefixProgram(t *testing.T) {
	if os.Getenv(programVariable) == "" {
		t.Skip("this process was not started as a program")
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{flag.Arg(0)}})
	require.NoError(t, err)
	_, err = c.Get(t.Context(), "/app/", clientv3.WithPrefix())
	require.NoError(t, err)
	require.NotEmpty(t, flag.Arg(1), "no settings")
	events := c.Watch(t.Context(), "/app/", clientv3.WithPrefix())
	require.Eventually(t, func() bool { _, err := os.Stat(flag.Arg(1)); return err == nil }, time.Hour, 50*time.Millisecond)
	_, err = c.Put(t.Context(), "/app/limit", "1")
	require.NoError(t, err)
	for range events {
	}
}

// startOnEmptyPrefix runs TestEmptyPrefixProgram, and reports whether it became ready.
func startOnEmptyPrefix(t *testing.T, file string, log *zap.Logger) (r *harness.Result, ready bool) {
	t.Helper()
	t.Parallel()
	p := harness.Exec{
		Command:   fmt.Sprintf("%s=1 exec %s -test.run '^TestEmptyPrefixProgram$' {alpha} '%s'", programVariable, testBinary, file),
		Workloads: []*harness.Workload{counters.Workload()},
	}
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
		w.StartManager()
		ready = true
		w.Skip("only the start matters")
	}}
	timing := bound.Compressed()
	r = harness.Repeat(t, func() *harness.Result {
		return harness.Execute(t.Context(), embedded.Engine{}, s, p.Candidate(), harness.Options{Timing: &timing, Log: log})
	})
	return r, ready
}

func TestEmptyPrefixAdviceFollowsTheLog(t *testing.T) {
	testutil.Long(t)
	r, _ := startOnEmptyPrefix(t, "", nil)
	require.Contains(t, r.Cause, "no settings")
	require.Contains(t, r.Cause[strings.LastIndex(r.Cause, "\n"):], noKeysAdvice)
}

// The harness warns about an empty prefix while the program is still starting. This program writes its key only after the warning. So it
// becomes ready only if the warning comes before the startup timeout and does not end the run.
func TestEmptyPrefixWarnsButAllowsLateKeys(t *testing.T) {
	testutil.Long(t)
	file := filepath.Join(t.TempDir(), "warned")
	core, _ := observer.New(zap.WarnLevel)
	r, ready := startOnEmptyPrefix(t, file, zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if !strings.Contains(e.Message, noKeysAdvice) {
			return nil
		}
		return os.WriteFile(file, nil, 0o600)
	})))
	require.True(t, ready, "%s", r)
}
