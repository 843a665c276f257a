package point

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnknownLibraryCannotTellWhatWasEvaluated(t *testing.T) {
	enableAndRestore := func() error {
		restore, err := EnableInClient("example.com/service/unused", "return")
		require.NoError(t, err)
		return restore()
	}
	require.ErrorIs(t, enableAndRestore(), ErrNotEvaluated)

	defer func(original string) { pointsField = original }(pointsField)
	pointsField = "renamed"
	require.ErrorIs(t, enableAndRestore(), ErrCannotTell)
}
