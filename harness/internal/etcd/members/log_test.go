package members

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	serverstorage "go.etcd.io/etcd/server/v3/storage"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
)

// If this test fails, etcd may have moved a field that releaseLog reads.
func TestReleaseLogUnlocksTheFiles(t *testing.T) {
	setSegmentSize()
	dir := filepath.Join(t.TempDir(), "wal")
	log, err := wal.Create(zap.NewNop(), dir, nil)
	require.NoError(t, err)
	defer log.Close()
	// Check the file lock directly. Opening the write-ahead log a second time would compete with the open log for its next segment file.
	segment := filepath.Join(dir, "0000000000000000-0000000000000000.wal")
	_, err = fileutil.TryLockFile(segment, os.O_RDWR, fileutil.PrivateFileMode)
	require.ErrorIs(t, err, fileutil.ErrLocked)

	require.NoError(t, releaseLog(serverstorage.NewStorage(zap.NewNop(), log, nil)))

	again, err := fileutil.TryLockFile(segment, os.O_RDWR, fileutil.PrivateFileMode)
	require.NoError(t, err)
	require.NoError(t, again.Close())
}
