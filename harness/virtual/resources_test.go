package virtual_test

import (
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// If a finished server survived one collection, the heap of a long test would grow without limit under a high GOGC.
func TestOneCollectionFreesFinishedServers(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	collect := func() (megabytes uint64) {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc >> 20
	}
	collect()
	collect()

	for range 10 {
		t.Run("run", func(t *testing.T) {
			etcdtest.Run(t, func(_ *testing.T, etcd *etcdtest.Cluster) { etcd.Put("/key", "value") })
		})
	}
	first, second := collect(), collect()
	require.Less(t, first, second+20)
}

func TestDataGoesToTMPDIRIfSet(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	require.Empty(t, virtual.New(t, 1).Dir())
}
