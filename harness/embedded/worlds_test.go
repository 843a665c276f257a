package embedded_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Two runs may have clusters with the same name. A fault in one cluster must not affect the other, because each run has its own failpoints.
func TestFaultsAreIsolatedBetweenWorlds(t *testing.T) {
	testutil.SkipIfShort(t)
	faulty, other := start(t, 3), start(t, 3)
	defer faulty.close()
	defer other.close()
	for _, m := range faulty.names {
		faulty.inject(m, point.WALSave, point.Decision{Kind: point.Hang})
		require.NoError(t, faulty.AwaitActive(t.Context(), m, point.WALSave))
	}
	_, err := other.client(other.names...).Put(other.ctx(other.timing.LeaseTTL), "k", "v")
	require.NoError(t, err)
	_, err = faulty.client(faulty.names...).Put(faulty.ctx(faulty.timing.Election), "k", "v")
	require.Error(t, err)
}

func TestWorldsRunInParallel(t *testing.T) {
	testutil.SkipIfShort(t)
	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			s := start(t, 3)
			defer s.close()
			old := s.leader()
			hang := s.inject(old, point.WALSave, point.Decision{Kind: point.Hang})
			require.NoError(t, s.AwaitActive(t.Context(), old, point.WALSave))
			now := s.leader(old)
			hang.Heal()
			s.await(func() bool { return s.Status(old).Leader == s.Status(now).ID }, "the old leader never learns")
			require.NoError(t, s.Kill(t.Context(), now))
			require.NoError(t, s.Restart(t.Context(), now))
			s.leader()
		})
	}
}
