package lanes

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/faultkinds"
)

func TestPatternsMatchFaultWords(t *testing.T) {
	for _, k := range faultkinds.All {
		require.Equal(t, k.Word == "", patternOf(k.Word) == "other", k.Name)
	}
	for _, p := range patterns {
		for _, word := range p.words {
			require.True(t, slices.ContainsFunc(faultkinds.All, func(k faultkinds.Kind) bool { return k.Word == word }), word)
		}
	}
}
