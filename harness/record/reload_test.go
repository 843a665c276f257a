package record

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTableHasEveryPairOnce(t *testing.T) {
	kinds := []ReloadKind{ReloadKeeps, ReloadAdds, ReloadRemoves, ReloadChangesEndpoints, ReloadChangesLogin}
	var want []ReloadPair
	for _, first := range kinds {
		for _, second := range kinds {
			want = append(want, ReloadPair{first, second})
		}
	}

	require.ElementsMatch(t, want, ReloadPairs())
}

func TestEachPairCanFollowThePrevious(t *testing.T) {
	var previous ReloadPair
	for _, pair := range ReloadPairs() {
		for i, kind := range pair {
			require.Equal(t, previous[i] == ReloadRemoves, kind == ReloadAdds, "%q after %q", pair, previous)
		}
		previous = pair
	}
}
