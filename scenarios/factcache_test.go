package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/manager"
)

func TestFactsAreConvertedOnlyAfterAChange(t *testing.T) {
	limit := harness.Subject{Kind: "key", Name: "/limit"}
	conversions := 0
	cache := &factCache{workload: &harness.Workload{Facts: func(values map[string]string) harness.Facts {
		conversions++
		return harness.Facts{limit: values["/limit"]}
	}}}
	values := map[string]manager.Value{"/limit": {Value: "1"}}
	view := manager.View{Prefixes: map[string]manager.Snapshot{"/": {Values: values}}}

	for range 3 {
		require.Equal(t, "1", cache.facts("alpha", view)[limit])
		require.Empty(t, cache.facts("beta", manager.View{})[limit])
	}
	require.Equal(t, 2, conversions, "one for each cluster")

	values["/limit"] = manager.Value{Value: "2"}
	require.Equal(t, "2", cache.facts("alpha", view)[limit], "changed in place")

	delete(values, "/limit")
	require.Empty(t, cache.facts("alpha", view)[limit], "deleted in place")
}
