package embedded_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// startWriter puts keys one after the other until the returned function is called, so that there is always a save or an apply under way.
func (tc *testCluster) startWriter(member string) (stop func()) {
	ctx, cancel := context.WithCancel(tc.t.Context())
	direct, ended := tc.direct(member), make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			_, _ = direct.Put(ctx, "busy", "v") // the put fails when stop cancels ctx, which is expected
		}
	}()
	return func() { cancel(); <-ended }
}

// awaitVersion waits until a member has learned the cluster's version. Tests call it before they hang the apply loop. If the entry that
// sets the version hung there, it would hold a lock that every request needs.
func (tc *testCluster) awaitVersion(member string) {
	tc.t.Helper()
	want := version.Cluster(version.Version) + ".0"
	// etcd updates the cluster version only every four seconds, so this may take a while.
	require.Eventually(tc.t, func() bool {
		resp, err := tc.direct(member).Client.Status(tc.t.Context(), "")
		return err == nil && resp.StorageVersion == want
	}, time.Minute, tc.timing.Observe, "no cluster version")
}

// requireWritesBlocked sends 20 concurrent writes to a member and requires that none succeeds.
func (tc *testCluster) requireWritesBlocked(member string) {
	tc.t.Helper()
	direct, ctx := tc.direct(member), tc.ctx(tc.timing.Heartbeat)
	var through atomic.Int32
	var writing sync.WaitGroup
	for range 20 {
		writing.Go(func() {
			if _, err := direct.Put(ctx, "k", "v"); err == nil {
				through.Add(1)
			}
		})
	}
	writing.Wait()
	require.Zero(tc.t, through.Load(), "writes were carried out under a hang")
}

func TestActiveHangBlocksAllWrites(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, n := range []point.Name{point.WALSave, point.Apply} {
		t.Run(string(n), func(t *testing.T) {
			s := start(t, 1)
			defer s.close()
			s.awaitVersion("m1")
			stop := s.startWriter("m1")
			for range 20 {
				hang := s.inject("m1", n, point.Decision{Kind: point.Hang})
				require.NoError(t, s.AwaitActive(t.Context(), "m1", n))
				s.requireWritesBlocked("m1")
				// Heal the hang and inject it again at once. The second hang must also block all writes as soon as AwaitActive returns.
				hang.Heal()
				again := s.inject("m1", n, point.Decision{Kind: point.Hang})
				require.NoError(t, s.AwaitActive(t.Context(), "m1", n))
				s.requireWritesBlocked("m1")
				again.Heal()
			}
			stop()
			_, err := s.direct("m1").Put(s.ctx(s.timing.LeaseTTL), "k", "v")
			require.NoError(t, err, "healed, it continues")
		})
	}
}

func TestAwaitActiveFailsOnStoppedMember(t *testing.T) {
	s := start(t, 1)
	defer s.close()
	require.NoError(t, s.AwaitActive(t.Context(), "m1", point.ClientRead), "a link asks its point each time")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, s.AwaitActive(ended, "m1", point.WALSave), context.Canceled, "nobody threw it")
	require.NoError(t, s.Kill(t.Context(), "m1"))
	require.ErrorContains(t, s.AwaitActive(t.Context(), "m1", point.WALSave), "wal-save has not taken effect: it is down")
	require.ErrorContains(t, s.AwaitActive(t.Context(), "m9", point.WALSave), `no member "m9"`)
}
