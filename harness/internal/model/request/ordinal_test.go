package request

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOrdinalsCanBeReadBack(t *testing.T) {
	for text, want := range map[string]int{"Put": 1, "Put:/a@2": 1, "Put@2": 2, "Range@17:/a@b:c": 17} {
		kind, n, err := CutOrdinal(text)
		require.NoError(t, err)
		require.Equal(t, want, n, text)
		require.Equal(t, text, WithOrdinal(kind, n))
	}

	for _, text := range []string{"Put@", "Put@0:/a", "Put@last"} {
		_, _, err := CutOrdinal(text)
		require.ErrorContains(t, err, "such as Put@2")
	}
}
