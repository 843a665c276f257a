package virtual_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// A write through a leader whose disk hangs fails with a timeout after seven seconds. When the disk heals, the old leader forwards the
// write to the new leader. So the failed write is committed after all, and overwrites newer values.
func TestTimedOutWriteCommitsAfterDiskHeals(t *testing.T) {
	inLab(t, func(l *lab) {
		c := l.cluster("alpha", 3)
		old := c.leader()
		rest, own := c.client(without(c.names, old)...), c.client(old)
		heal := c.inject(old, point.WALSave, point.Hang)
		require.NotEqual(t, old, c.leader(old))
		sleep(3 * time.Second)
		_, err := own.Put(l.ctx, "/key", "refused")
		require.ErrorIs(t, err, rpctypes.ErrTimeout)
		sleep(time.Minute)
		newer, err := rest.Put(l.ctx, "/key", "newer")
		require.NoError(t, err)
		heal()
		sleep(3 * time.Second)
		now, err := rest.Get(l.ctx, "/key")
		require.NoError(t, err)
		require.Equal(t, "refused", string(now.Kvs[0].Value))
		require.Greater(t, now.Kvs[0].ModRevision, newer.Header.Revision)
	})
}
