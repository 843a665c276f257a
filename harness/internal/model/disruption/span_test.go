package disruption

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestUnionMergesSpansAndKeepsFirstReason(t *testing.T) {
	require.Equal(t, Spans{{1, 3, "a"}, {4, 9, ""}, {10, 12, ""}},
		Union([]Span{{10, 12, ""}, {4, 8, ""}, {1, 2, "a"}}, []Span{{5, 6, ""}, {2, 3, "b"}, {7, 9, ""}}))
	require.Empty(t, Union())
}

func TestSpanExcludesStartAndIncludesEnd(t *testing.T) {
	s := Union([]Span{{10, 20, ""}, {15, 18, ""}, {30, 40, ""}})
	for at, want := range map[time.Duration]bool{
		9: false, 10: false, 11: true, 19: true, 20: true, 21: false, 30: false, 31: true,
		40: true, 41: false,
	} {
		require.Equal(t, want, s.Contains(at), "at %d", at)
	}
}
