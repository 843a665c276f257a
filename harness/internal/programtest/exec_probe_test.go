//go:build unix

package programtest

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// TestCacheProgram is a program that copies the values under /app/ to a file. In the mode "keeps" it ignores deletions, and in
// "edits" it adds a word to /app/a and resets /app/b after each update.
func TestCacheProgram(t *testing.T) {
	mode, file := os.Getenv("CACHE_MODE"), os.Getenv("CACHE_FILE")
	if mode == "" {
		t.Skip("this process was not started as a program")
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Getenv("CACHE_ETCD"), ",")})
	require.NoError(t, err)
	values := map[string]string{}
	for response := range c.Watch(t.Context(), "/app/", clientv3.WithPrefix()) {
		for _, e := range response.Events {
			if e.Type == clientv3.EventTypePut || mode != "keeps" {
				values[string(e.Kv.Key)] = string(e.Kv.Value)
			}
			if value := string(e.Kv.Value); mode == "edits" && value != "" && !strings.HasSuffix(value, "done") {
				edited := map[string]string{"/app/a": value + " done", "/app/b": "done"}[string(e.Kv.Key)]
				unchanged := clientv3.Compare(clientv3.ModRevision(string(e.Kv.Key)), "=", e.Kv.ModRevision)
				_, _ = c.Txn(t.Context()).If(unchanged).Then(clientv3.OpPut(string(e.Kv.Key), edited)).Commit()
			}
		}
		require.NoError(t, os.WriteFile(file+".new", fmt.Append(nil, values), 0o600))
		require.NoError(t, os.Rename(file+".new", file))
	}
}

// runCache runs a scenario against TestCacheProgram in the given mode. probe is the shell command that prints the program's cached values.
func runCache(t *testing.T, mode, probe string, ready time.Duration, body func(*harness.World, *harness.Cluster)) *harness.Result {
	t.Parallel()
	e := harness.Exec{
		Command: fmt.Sprintf("exec %s -test.run '^TestCacheProgram$'", testBinary), Probe: probe, Ready: ready,
		Env:       map[string]string{"CACHE_MODE": mode, "CACHE_FILE": "{dir}/cache", "CACHE_ETCD": "{alpha}", "API_TOKEN": "hunter2222"},
		Workloads: []*harness.Workload{harness.Writes(map[string]string{"/app/a": "{id}", "/app/b": "v{id}"})},
	}
	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.StartManager()
		body(w, w.Cluster("alpha"))
	}}
	return runCompressed(t, s, e)
}

func deleteKeys(w *harness.World, alpha *harness.Cluster) {
	resume := alpha.DeleteKeys()
	// Wait so long that even two slow runs of the probe cannot explain a stale value.
	w.Sleep(4 * w.Bounds().SteadyStateLimit())
	resume()
}

func TestProbeSeesDeletedKeysDisappear(t *testing.T) {
	testutil.Long(t)
	r := runCache(t, "correct", "cat {dir}/cache", 0, deleteKeys)
	require.Equal(t, record.Passed, r.Outcome, r)
}

func TestProbeMayShowTheProgramsOwnValues(t *testing.T) {
	testutil.Long(t)
	r := runCache(t, "edits", "cat {dir}/cache", 0, deleteKeys)
	require.Equal(t, record.Passed, r.Outcome, r)
}

func TestRunLastsUntilProbesHaveCounted(t *testing.T) {
	testutil.Long(t)
	r := runCache(t, "correct", "cat {dir}/cache", 0, func(*harness.World, *harness.Cluster) {})
	require.Contains(t, fmt.Sprint(r.Verdicts), "availability passed", r)
}

func TestProbeFindsIgnoredDeletion(t *testing.T) {
	testutil.Long(t)
	r := runCache(t, "keeps", "cat {dir}/cache", 0, deleteKeys)
	require.Equal(t, []string{"freshness"}, r.FailedChecks(), r)
}

func TestFailingProbeFailsOnlyAvailability(t *testing.T) {
	testutil.Long(t)
	broken := t.TempDir() + "/broken"
	r := runCache(t, "correct", "test ! -e "+shell.Quote(broken)+" && cat {dir}/cache", 0, func(w *harness.World, alpha *harness.Cluster) {
		_ = os.Remove(broken)
		defer os.Remove(broken)
		delay := w.Inject(fault.DelayWatch(alpha.Leader(), time.Millisecond))
		delay.Heal()
		require.NoError(t, os.WriteFile(broken, nil, 0o600))
		delay.RequireRecovery(alpha)
	})
	require.Equal(t, []string{"availability"}, r.FailedChecks(), r)
}

func TestProbeThatNeverSucceedsIsUsageError(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for probe, want := range map[string]string{
		"no-such-command":                   "the probe cannot be run: exit status 127",
		`printf "\033[2J$API_TOKEN"; false`: `exit status 1: ***`,
		"echo ok":                           "it printed no value that was written to /app/a: ok",
	} {
		t.Run(probe, func(t *testing.T) {
			r := runCache(t, "correct", probe, 5*time.Second, deleteKeys)
			require.True(t, r.Usage, r)
			require.Contains(t, r.Cause, want)
		})
	}
}

func TestStartWaitsForTheFirstProbeToFail(t *testing.T) {
	testutil.Long(t)
	r := runCache(t, "correct", "echo asking; sleep 60", time.Second, deleteKeys)
	require.True(t, r.Usage, r)
	require.Contains(t, r.Cause, "the probe has not succeeded within 1s: no answer within 2s: asking")
}
