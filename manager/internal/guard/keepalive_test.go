package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// etcd closes the connection of a client that sends keepalive pings without an open stream, and gRPC then halves its ping rate on all
// connections. The fake cluster closes such connections too, so an unwanted ping would show as a second dial.
func TestIdleConnectionIsNotPinged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		// Probes are 10 minutes apart, so the connections to the members that serve no watch are idle in between.
		m := start(t, fakeConfig(alpha, guard.Options{ProbeInterval: 10 * time.Minute, SyncInterval: 24 * time.Hour}))
		time.Sleep(time.Hour + time.Second)
		require.NoError(t, m.view().Err)
		for _, member := range alpha.Members {
			require.Equal(t, int64(1), member.Dials.Load(), member.Name)
		}
	})
}

// etcd allows no keepalive pings on a connection without streams, so the client does not notice when an idle connection breaks. The next
// request on that connection times out, and triggers a keepalive ping. When the ping times out too, gRPC closes the connection.
func TestNextRequestClosesFrozenIdleConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{ProbeInterval: 20 * time.Minute, SyncInterval: 24 * time.Hour}))
		time.Sleep(20*time.Minute + time.Second)
		require.Equal(t, int64(1), alpha.Members[2].Dials.Load(), "the witness")
		alpha.Members[2].Freeze()
		time.Sleep(20*time.Minute - 2*time.Second)
		require.Zero(t, m.probes(guard.ProbeUnanswered))
		// The next probe is sent in 1 s. The probe times out after another 1 s, and gRPC's keepalive ping after 3 s more.
		time.Sleep(2*time.Second + 3*time.Second + 100*time.Millisecond)
		require.Positive(t, m.probes(guard.ProbeUnanswered))
		require.Greater(t, alpha.Members[2].Dials.Load(), int64(1), "it was given up, and gRPC tries again")
		require.Equal(t, int64(1), alpha.Members[0].Dials.Load())
	})
}

// A watched member freezes after a long time without events. The other stream must deliver the next write at once, and the frozen member
// must be left at the idle timeout of 10 s.
func TestFreezeDetectedAfterLongSilence(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(longTime())
		alpha.Members[0].Freeze()
		alpha.Put(checkpointKey, encode(1))
		synctest.Wait()
		require.Equal(t, uint64(1), m.view().Checkpoints["backup"])

		time.Sleep(10*time.Second + time.Millisecond)
		require.Equal(t, []int64{2, 2, 2}, alpha.Creates())
	})
}
