package lanes

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

func TestPatternsMatchFaultWords(t *testing.T) {
	for _, k := range faultkind.All {
		require.Equal(t, k.Word == "", patternOf(k.Word) == "other", k.Name)
	}
	for _, p := range patterns {
		for _, word := range p.words {
			require.True(t, slices.ContainsFunc(faultkind.All, func(k faultkind.Kind) bool { return k.Word == word }), word)
		}
	}
}
