package contract

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEndlessSearchLeavesTimeForNext(t *testing.T) {
	var order []string
	endless := openSubtest(t, "endless", func(_ *testing.T, turns *subtest) {
		order = append(order, "first script")
		for !slices.Contains(order, "second search") {
			turns.yield()
		}
		order = append(order, "first search")
	})
	short := openSubtest(t, "short", func(_ *testing.T, turns *subtest) {
		order = append(order, "second script")
		turns.yield()
		order = append(order, "second search")
	})

	require.True(t, endless.giveTurn(time.Time{}))
	require.True(t, short.giveTurn(time.Time{}))
	finishSubtests([]*subtest{endless, short}, time.Now().Add(30*time.Millisecond))
	require.Equal(t, []string{"first script", "second script", "second search", "first search"}, order)
}
