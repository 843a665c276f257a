package reload

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTableHasEveryPairOnce(t *testing.T) {
	kinds := []Kind{Keep, Add, Remove, ChangeEndpoints, ChangeLogin}
	var want []Pair
	for _, first := range kinds {
		for _, second := range kinds {
			want = append(want, Pair{first, second})
		}
	}

	require.ElementsMatch(t, want, Pairs())
}

func TestEachPairCanFollowThePrevious(t *testing.T) {
	var previous Pair
	for _, pair := range Pairs() {
		for i, kind := range pair {
			require.Equal(t, previous[i] == Remove, kind == Add, "%q after %q", pair, previous)
		}
		previous = pair
	}
}
