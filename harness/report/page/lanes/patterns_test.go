package lanes

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/kinds"
)

func TestPatternsMatchFaultWords(t *testing.T) {
	for _, k := range kinds.All {
		require.Equal(t, k.Word == "", patternOf(k.Word) == "other", k.Name)
	}
	for _, p := range patterns {
		for _, word := range p.words {
			require.True(t, slices.ContainsFunc(kinds.All, func(k kinds.Kind) bool { return k.Word == word }), word)
		}
	}
}
