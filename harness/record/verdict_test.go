package record

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVerdictString(t *testing.T) {
	require.Equal(t, "leaks passed: nothing left", Verdict{Check: "leaks", Outcome: Passed, Evidence: "nothing left"}.String())
	require.Equal(t, "leaks FAILED: a goroutine", Verdict{Check: "leaks", Outcome: Failed, Evidence: "a goroutine"}.String())
	require.Equal(t, "own keys skipped", Verdict{Check: "own keys", Outcome: Skipped}.String())
	require.Equal(t, "load not judged: nothing was written",
		Verdict{Check: "load", Outcome: NotJudged, Evidence: "nothing was written"}.String())
}
