package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// A member that cancels a watch because of a compaction is healthy. The watch must therefore reread its keys at once, without a backoff,
// even if the cluster has no other member.
func TestCompactedWatchRereadsWithoutBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		m := start(t, fakeConfig(alpha, guard.Options{BackoffBase: 30 * time.Second, BackoffCap: 30 * time.Second}))
		time.Sleep(time.Minute)
		alpha.Cut()
		// Wait until the watches have resumed on a new connection.
		synctest.Wait()
		alpha.Put(checkpointKey, encode(1))
		alpha.Compact()
		time.Sleep(time.Second)
		v := m.view()
		require.Equal(t, uint64(1), v.Checkpoints["backup"])
		require.True(t, v.Healthy)
		var compacted *guard.CompactedError
		require.ErrorAs(t, v.Err, &compacted)
		require.Equal(t, int64(4), alpha.Members[0].Snapshots.Load(), "each watch has read twice")
	})
}

// If etcd compacts again after every read, before the watch can be created, the client must pause between its reads.
func TestRepeatedCompactionBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.CompactsOnRead.Store(true)
		start(t, fakeConfig(alpha, guard.Options{BackoffBase: time.Second, BackoffCap: time.Second}))
		time.Sleep(20 * time.Second)
		require.Less(t, alpha.Members[0].Snapshots.Load(), int64(2*25))
		require.Greater(t, alpha.Members[0].Snapshots.Load(), int64(2*15))
	})
}
