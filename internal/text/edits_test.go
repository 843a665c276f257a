package text_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/text"
)

func TestDistanceCountsChangedLetters(t *testing.T) {
	for _, test := range []struct {
		a, b string
		want int
	}{
		{"", "", 0},
		{"", "abc", 3},
		{"abc", "", 3},
		{"abc", "abc", 0},
		{"kitten", "sitting", 3},
		{"abc", "xabc", 1},
		{"abc", "abxc", 1},
		{"abc", "ac", 1},
		{"ab", "ba", 2},
	} {
		require.Equal(t, test.want, text.EditDistance(test.a, test.b), "%q to %q", test.a, test.b)
		require.Equal(t, test.want, text.EditDistance(test.b, test.a), "%q to %q", test.b, test.a)
	}
}
