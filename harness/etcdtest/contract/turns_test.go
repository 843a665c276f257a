package contract

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEndlessSearchLeavesTimeForNext(t *testing.T) {
	var order []string
	endless := beginSubtest(t, "endless", func(_ *testing.T, yield func()) {
		order = append(order, "first script")
		for !slices.Contains(order, "second search") {
			yield()
		}
		order = append(order, "first search")
	})
	short := beginSubtest(t, "short", func(_ *testing.T, yield func()) {
		order = append(order, "second script")
		yield()
		order = append(order, "second search")
	})

	finishSubtests([]*subtest{endless, short}, time.Now().Add(30*time.Millisecond))
	require.Equal(t, []string{"first script", "second script", "second search", "first search"}, order)
}
