package inprocess

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	serverstorage "go.etcd.io/etcd/server/v3/storage"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.uber.org/zap"
)

// If this test fails, etcd may have moved a field that releaseLog reads.
func TestReleaseLogUnlocksTheFiles(t *testing.T) {
	shortenLogs()
	dir := filepath.Join(t.TempDir(), "wal")
	log, err := wal.Create(zap.NewNop(), dir, nil)
	require.NoError(t, err)
	defer log.Close()
	_, err = wal.Open(zap.NewNop(), dir, &walpb.Snapshot{})
	require.ErrorIs(t, err, fileutil.ErrLocked)

	require.NoError(t, releaseLog(serverstorage.NewStorage(zap.NewNop(), log, nil)))

	again, err := wal.Open(zap.NewNop(), dir, &walpb.Snapshot{})
	require.NoError(t, err)
	require.NoError(t, again.Close())
}
