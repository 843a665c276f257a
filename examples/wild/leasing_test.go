package main

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
)

// While the leader hangs, the client of etcd's package leasing loses its session. Its next session acquires the same keys again, but the
// watches of the old session stay open.
func TestLeasingLeaksWatchesOfExpiredLease(t *testing.T) {
	var out bytes.Buffer
	for seed := range 20 { // About a third of the seeds show the leak.
		args := []string{"try", "3s for 2m HangDisk(alpha/leader)", "--manager", "leasing", "--seed", strconv.Itoa(seed)}
		cli.Execute(t.Context(), catalogue(), append(args, "--verbose"), &out, &out)
	}
	require.Regexp(t, `leaks: alpha: \d+ watches of /leasing/leased/\S+ were open at once from \S+ to \S+, although 1 would do`,
		out.String())
}
