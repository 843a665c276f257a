package bench

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInTestIgnoresSkipFlag(t *testing.T) {
	skip := flag.Lookup("test.skip").Value
	before := skip.String()
	t.Cleanup(func() { require.NoError(t, skip.Set(before)) })

	for _, pattern := range []string{"", "Other", "Other/sub", "A|B"} {
		require.NoError(t, skip.Set(pattern))

		calls := 0
		passed := InTest("body", func(t *testing.T) {
			t.Run("inner", func(*testing.T) { calls++ })
		})

		require.True(t, passed, pattern)
		require.Equal(t, 1, calls, pattern)
		require.Equal(t, pattern, skip.String())
	}
}
