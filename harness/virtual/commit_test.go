package virtual_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatusCountsBufferedWrites(t *testing.T) {
	const size = 1 << 20
	inLab(t, func(l *lab) {
		cli := l.cluster("alpha", 1).client()
		_, err := cli.Put(l.ctx, "large", strings.Repeat("v", size))
		require.NoError(l.t, err)

		status, err := cli.Status(l.ctx, cli.Endpoints()[0])
		require.NoError(l.t, err)
		require.Greater(l.t, status.DbSizeInUse, int64(size))
	})
}
