package virtual_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// embeddedCluster starts a cluster of one member on the embedded engine.
func embeddedCluster(t *testing.T) (harness.Members, error) {
	timing := embedded.Engine{}.Timing()
	return embedded.Engine{}.Start(context.Background(), harness.Spec{Name: "alpha", Members: 1}, harness.Env{
		Timing: timing, Board: point.NewBoard(timing.Heartbeat, nil), Recorder: recorder.New(timing), Dir: t.TempDir(),
		Log: zap.NewNop(),
	})
}

// An embedded cluster must send old events as etcd does in production: 1,000 revisions in each response, with the newest revision in every
// header. Only then does a manager miss updates if it discards responses with a repeated header revision, as gazette did (its issue #337).
func TestEmbeddedClusterKeepsDefaultWatchBatch(t *testing.T) {
	testutil.SkipIfShort(t)
	require.NoError(t, virtual.New(t, 1).Run(func() {
		_, err := embeddedCluster(t)
		require.ErrorContains(t, err, "a virtual world is running in this process")
	}))
	c, err := embeddedCluster(t)
	require.NoError(t, err)
	require.ErrorContains(t, virtual.New(t, 1).Run(func() {}), "end the embedded clusters")
	direct, err := c.Direct("m1")
	require.NoError(t, err)
	const updates = 1500
	var first, last int64
	for range updates {
		put, err := direct.Put(t.Context(), "k", "v")
		require.NoError(t, err)
		last = put.Header.Revision
		first = last - updates + 1
	}
	watch := direct.Watch(t.Context(), "k", clientv3.WithRev(first))
	for _, events := range []int{1000, updates - 1000} {
		r := <-watch
		require.Len(t, r.Events, events)
		require.Equal(t, last, r.Header.Revision)
	}
	require.NoError(t, c.Close())
	require.NoError(t, virtual.New(t, 1).Run(func() {}))
}
