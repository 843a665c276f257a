package gobuild

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"testing"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/goroutine"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

//go:linkname cheaprand runtime.cheaprand
func cheaprand() uint32

// asserted is a global variable, so that the compiler cannot resolve type assertions on it at compile time.
var asserted any = time.Second

// The Go runtime draws a random number from cheaprand whenever a thread finds one of the runtime's locks taken, which depends on the
// machine's load. For a replay to be exact, the number of such draws must not affect heap allocations.
func TestLockContentionMovesNoAllocation(t *testing.T) {
	const child = "STORMWATCH_DRAWS"
	if draws, err := strconv.Atoi(os.Getenv(child)); err == nil {
		PrepareReplay(1)
		for range draws {
			cheaprand()
		}
		fmt.Println(sumAllocations(), countHeapSamples())
		return
	}
	if !IsReplayBuild() {
		testutil.Unavailable(t, "it needs a replay build: make test-replay")
	}

	self, err := os.Executable()
	require.NoError(t, err)
	after := func(draws string) string {
		run := exec.CommandContext(t.Context(), self, "-test.run", "^"+t.Name()+"$")
		run.Env = append(ReplayEnvironment(os.Environ()), child+"="+draws)
		out, err := run.Output()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	require.Equal(t, after("100"), after("900"))
}

// A seed must replay in another shell, so the variables of a process must not affect its heap allocations.
func TestEnvironmentMovesNoAllocation(t *testing.T) {
	const child = "STORMWATCH_MEASURE_HEAP"
	if os.Getenv(child) != "" {
		t.Setenv("ADDED", "later")
		require.True(t, slices.Contains(os.Environ(), "ADDED=later"))
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		fmt.Println(stats.Mallocs, stats.TotalAlloc)
		return
	}
	if !IsReplayBuild() {
		testutil.Unavailable(t, "it needs a replay build: make test-replay")
	}

	self, err := os.Executable()
	require.NoError(t, err)
	with := func(variables int) string {
		run := exec.CommandContext(t.Context(), self, "-test.run", "^"+t.Name()+"$")
		run.Env = ReplayEnvironment([]string{child + "=yes"})
		for i := range variables {
			run.Env = append(run.Env, fmt.Sprintf("SETTING_%d=%0*d", i, i, 0))
		}
		out, err := run.Output()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	require.Equal(t, with(0), with(500))
}

// The Go runtime allocates on the heap for each new thread, and the number of threads that signal handling starts depends on the machine's
// load. For a replay to be exact, no such thread may start during a run.
func TestSignalHandlersStartNoThreadInARun(t *testing.T) {
	if os.Getenv(ChildOrder) != "" {
		threads := pprof.Lookup("threadcreate")
		before := threads.Count()
		goroutine.PrepareSignals()
		signal.Reset(os.Interrupt)
		require.Equal(t, before, threads.Count())
		return
	}
	if !IsReplayBuild() {
		testutil.Unavailable(t, "it needs a replay build: make test-replay")
	}

	self, err := os.Executable()
	require.NoError(t, err)
	run := exec.CommandContext(t.Context(), self, "-test.run", "^"+t.Name()+"$")
	run.Env = append(ReplayEnvironment(os.Environ()), ChildOrder+"=none")
	out, err := run.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// sumAllocations makes many type assertions and type switches, and returns a number that depends on which of them have allocated.
func sumAllocations() (sum uint64) {
	var stats runtime.MemStats
	for range 10_000 {
		if _, ok := asserted.(fmt.Stringer); ok {
			sum++
		}
		switch asserted.(type) {
		case error, fmt.Stringer:
			runtime.ReadMemStats(&stats)
			sum += stats.Mallocs
		}
	}
	return sum
}

// allocated is a variable, so that what is assigned to it is on the heap.
var allocated []byte

// countHeapSamples allocates 256 MiB, and returns how many allocations the heap profiler has sampled. The count must not depend on
// cheaprand, because taking a sample can grow a goroutine's stack, which changes the addresses of later objects.
func countHeapSamples() (count int64) {
	for range 1 << 14 {
		allocated = make([]byte, 16<<10)
	}
	records := make([]runtime.MemProfileRecord, 1000)
	n, _ := runtime.MemProfile(records, true)
	for _, r := range records[:n] {
		count += r.AllocObjects
	}
	return count
}
