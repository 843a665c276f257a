package cli

import (
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReplaysFitIntoMemory(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	const gb = 1 << 30
	incident := runSize{members: 3, length: 3 * time.Hour}
	require.Equal(t, 3, incident.fitReplays(io.Discard, 16*gb))
	require.Equal(t, 1, incident.fitReplays(io.Discard, gb))
	require.Zero(t, runSize{members: 3, length: usualLength}.fitReplays(io.Discard, 4*gb), "the default fits")

	long := run{}
	long.Scenario.Schedule = "cluster alpha 3; cluster beta 1; until 100m"
	require.Equal(t, runSize{members: 4, length: 100 * time.Minute}, Catalogue{}.largestRun([]run{long}))
}
