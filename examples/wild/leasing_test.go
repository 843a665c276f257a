package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
)

// When the client of etcd's package leasing loses its session, its next session acquires the same keys again. The watches of the old
// session stay open.
func TestLeasingLeaksWatchesOfExpiredLease(t *testing.T) {
	var out bytes.Buffer
	const schedule = "3s LoseLease(alpha); 15s LoseLease(alpha); 27s LoseLease(alpha); until 60s"
	cli.Execute(t.Context(), catalogue(), []string{"try", schedule, "--manager", "leasing", "--verbose"}, &out, &out)
	require.Regexp(t, `leaks: alpha: \d+ watches of /leasing/leased/\S+ were open at once from \S+ to \S+, although 1 would do`,
		out.String())
}
