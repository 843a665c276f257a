package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The schedule of this seed deletes the client's keys while no renewal gets through, which excuses their absence.
func TestSoakReportsAFaultThatFailsAlone(t *testing.T) {
	testutil.Long(t)
	out := filepath.Join(t.TempDir(), "out")
	output, status := runCommand(t.Context(), catalogue(),
		"soak", "--plain", "--seeds", "17", "--manager", "writes-once", "--workload", "services", "--explain=false", "--out", out)
	require.Equal(t, 1, status, output)
	require.Regexp(t, `'generated; [^']*watch alpha/leader; \S+ DeleteKeys\(alpha\)'`, output)
}
