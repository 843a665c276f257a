package attend_test

import (
	"flag"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/attend"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var day = flag.Bool("day", false, "attend a cluster for a day in virtual time, which takes two minutes")

func TestMemoryStopsGrowingAfterTwoHours(t *testing.T) {
	if !*day {
		testutil.Unavailable(t, "it takes two minutes: -day runs it, as make test-memory does")
	}
	early, late := sessionMemory(t, 2), sessionMemory(t, 24)
	t.Logf("after two hours %.1f MB, after a day %.1f MB", early, late)
	require.Less(t, late, early*1.25)
}

// sessionMemory returns how many megabytes a session holds after some hours. It measures how much memory the end of the session frees,
// because the rest of the heap grows too: the surrounding run records every request, and etcd keeps each version of a key.
func sessionMemory(t *testing.T, hours int) (held float64) {
	heap := func() float64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / 1e6
	}
	judged := 0
	s := runSession(t, pollingProgram, func(o *attend.Options) {
		o.Write = counters.Prefix + "probe={n}"
		o.Judge = func(_ time.Time, _ *record.Record, over bool) {
			if over {
				judged++
			}
		}
	}, func(w *harness.World) {
		w.StartManager()
		w.Cluster("alpha").PauseLoad()
		w.Sleep(time.Duration(hours) * time.Hour)
		held = heap()
		w.CloseManager()
		held -= heap()
	})
	require.NoError(t, s.err)
	require.GreaterOrEqual(t, judged, hours)
	return held
}
