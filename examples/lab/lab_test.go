// Package lab_test runs the example managers in other languages through a scenario, each with and without its freshness check.
package lab_test

import (
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestPythonClient(t *testing.T) {
	testutil.Long(t)
	try(t, embedded.Engine{}, "python3", "python/client.py")
}

func TestNodeClient(t *testing.T) {
	testutil.Long(t)
	try(t, embedded.Engine{}, "node", "node/client.mjs")
}

func TestPythonClientOnOldEtcd(t *testing.T) {
	testutil.Nightly(t)
	if runtime.GOOS != "linux" {
		t.Skip("the engine process needs Linux")
	}
	try(t, process.New(t, "3.5.21"), "python3", "python/client.py")
}

func try(t *testing.T, e harness.Engine, interpreter, file string) {
	t.Parallel()
	testutil.NeedTool(t, interpreter)
	builtIn := scenarios.All()
	hung := builtIn[slices.IndexFunc(builtIn, func(s harness.Scenario) bool { return s.Name == "hung-leader-disk" })]
	run := func(t *testing.T, flag string) *harness.Result {
		t.Parallel()
		client := harness.Exec{
			Command: interpreter + " " + file + " --port {port} " + flag + " alpha={alpha}", View: "http://127.0.0.1:{port}/view",
			Workloads: []*harness.Workload{services.Workload()},
		}
		return harness.Repeat(t, func() *harness.Result {
			return harness.Execute(t.Context(), e, hung, client.Candidate(), harness.Options{})
		})
	}
	t.Run("fails freshness on a hung leader without the flag --check", func(t *testing.T) {
		testutil.Nightly(t)
		r := run(t, "")
		require.Equal(t, record.Failed, r.Outcome, r)
		require.Equal(t, []string{"freshness"}, r.FailedChecks())
	})
	t.Run("passes on a hung leader with the flag --check", func(t *testing.T) {
		r := run(t, "--check")
		require.Equal(t, record.Passed, r.Outcome, r)
	})
}
