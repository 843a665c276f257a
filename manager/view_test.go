package manager

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
)

// viewAt returns a view in which the prefix /a is at revision a, and /b at revision b. The view is healthy unless endpoint is empty.
func viewAt(clusterID uint64, endpoint string, a, b int64) View {
	v := newView([]string{"/a", "/b"}, 1)
	v = v.with("/a", guard.Snapshot{Revision: a, Healthy: endpoint != "", Endpoint: endpoint, ClusterID: clusterID})
	return v.with("/b", guard.Snapshot{Revision: b, Healthy: endpoint != "", Endpoint: endpoint, ClusterID: clusterID})
}

func TestMayReplaceRequiresWorkingWatches(t *testing.T) {
	old := viewAt(1, "", 10, 20)
	require.True(t, viewAt(1, "m", 10, 20).mayReplace(old))
	require.False(t, viewAt(1, "", 10, 20).mayReplace(old), "it is not attached")
	require.False(t, viewAt(0, "", 0, 0).mayReplace(viewAt(0, "", 0, 0)), "it has not answered")

	old = viewAt(1, "m", 10, 20)
	require.True(t, viewAt(2, "m", 1, 1).mayReplace(old), "the old one serves the wrong cluster")
	v := viewAt(1, "m", 10, 20)
	require.False(t, v.mayReplace(old), "it may sit on a member that delivers nothing, and the old one serves well")
	for prefix, s := range v.Prefixes {
		s.Confirmed = true
		v = v.with(prefix, s)
	}
	require.True(t, v.mayReplace(old))
}

func TestViewOfTwoHistoriesIsNotHealthy(t *testing.T) {
	restored := guard.Snapshot{Revision: 3, History: 1, Healthy: true}
	v := viewAt(1, "m", 10, 20).with("/a", restored)
	require.False(t, v.Healthy)
	require.True(t, v.with("/b", restored).Healthy)
}

func TestViewCombinesWatchSnapshots(t *testing.T) {
	v := newView([]string{"/a", "/b"}, 1)
	require.ErrorIs(t, v.Err, ErrPending)
	v = v.with("/a", guard.Snapshot{Revision: 5, Healthy: true, Proven: time.Unix(2, 0)})
	require.False(t, v.Healthy)
	require.Zero(t, v.Revision)
	require.ErrorIs(t, v.Err, ErrPending)
	v = v.with("/b", guard.Snapshot{Revision: 3, Healthy: true, Proven: time.Unix(1, 0)})
	require.True(t, v.Healthy)
	require.Equal(t, int64(3), v.Revision)
	require.NoError(t, v.Err)
	require.Equal(t, time.Unix(1, 0), v.Proven())

	first, second := errors.New("first"), errors.New("second")
	v = v.with("/a", guard.Snapshot{Revision: 5, Healthy: true, Err: first})
	v = v.with("/b", guard.Snapshot{Revision: 3, Healthy: true, Err: second})
	v = v.with("/a", guard.Snapshot{Revision: 6, Healthy: true, Err: first})
	require.Equal(t, second, v.Err, "the last thing that went wrong, not an older one that was reported again")
}
