package keys

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/internal/proc"
)

func TestWorkersFitIntoMemory(t *testing.T) {
	const gb, ample = 1 << 30, proc.UnlimitedMemory
	saved := &savedKeys{Values: map[string]string{}}
	megabyte := strings.Repeat("x", 1<<20)
	for i := range 100 {
		saved.Values[strconv.Itoa(i)] = megabyte
	}

	for _, c := range []struct {
		cgroup, addressSpace int64
		members, given, want int
		printed, refused     string
	}{
		{ample, ample, 6, 0, 0, "^$", ""},
		{6 * gb, ample, 6, 0, 2, "at most 2 at once", ""},
		{2 * gb, ample, 6, 0, 0, "^$", "the cgroup's limit leaves"},
		{2 * gb, ample, 2, 0, 1, "at most 1 at once", ""},
		{2 * gb, ample, 6, 3, 3, "--workers 3 may not fit", ""},
		{ample, 40 * gb, 6, 0, 0, "^$", "ulimit -v leaves 40.0 GB"},
	} {
		l, stderr := withInput(t, "")
		l.loaded = saved
		l.room = proc.MemoryRoom{Machine: ample, Cgroup: c.cgroup, Data: ample, AddressSpace: c.addressSpace}

		workers, err := l.Workers(runner.Engine{Kind: runner.Embedded}, c.members, c.given)
		if c.refused == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.refused)
		}
		require.Equal(t, c.want, workers, c)
		require.Regexp(t, c.printed, stderr.String())
	}
}

func TestFileThatMemoryCannotHoldIsRefused(t *testing.T) {
	_, err := readKeysFile(StandardInput, strings.NewReader(strings.Repeat(" ", 2<<20)), perFileByte<<20)
	require.ErrorContains(t, err, "enough to read 1 MB")
}
