package testutil

import (
	"flag"
	"runtime"
	"testing"
)

var processes = flag.Bool("processes", false, "also run the tests that build another etcd, as make test-processes does")

// SkipUnlessProcesses skips a test that runs etcd in separate processes, since building that etcd takes minutes. The test runs with the
// flag -processes, in the nightly tier, or if -run names it. Add each such test to make test-processes.
func SkipUnlessProcesses(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("the engine process needs Linux")
	}

	if IsNightly() || isNamed(t) {
		return
	}
	if !*processes {
		t.Skip("it builds another etcd: -processes runs it, as make test-processes does")
	}
}
