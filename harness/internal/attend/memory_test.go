package attend_test

import (
	"flag"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/attend"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
)

var day = flag.Bool("day", false, "attend a cluster for a day in virtual time, which takes two minutes")

// The harness records its own cluster too, and etcd keeps each version of a key: that is the half megabyte that an hour may take.
func TestMemoryStopsGrowingAfterTwoHours(t *testing.T) {
	if !*day {
		t.Skip("it takes two minutes: -day runs it, as make test-all does")
	}
	heap := func() int {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc / 1e5)
	}
	hours := 0
	s := runSession(t, pollingProgram, func(o *attend.Options) {
		o.Write = counters.Prefix + "probe={n}"
		o.Judge = func(_ time.Time, _ *record.Record, over bool) {
			if over {
				hours++
			}
		}
	}, func(w *harness.World) {
		w.StartManager()
		w.Cluster("alpha").PauseLoad()
		w.Sleep(2 * time.Hour)
		early := heap()
		w.Sleep(22 * time.Hour)
		late := heap()
		t.Logf("after two hours %d.%d MB, after a day %d.%d MB", early/10, early%10, late/10, late%10)
		require.Less(t, late-early, 22*6)
	})
	require.NoError(t, s.err)
	require.GreaterOrEqual(t, hours, 24)
}
