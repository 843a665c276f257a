package lanes

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/report/lanes/sample"
)

// The HTML report sums up a failure in a sentence written for the failed check, and otherwise quotes the evidence. This test makes the
// author of a new check choose: write a sentence, or add the check to the list quoted.
func TestEachCheckHasASentence(t *testing.T) {
	quoted := []string{
		"load", "watch promises", "no way back", "nothing lost", "idle timeout", "own keys", "end state", "leaks", "gentleness", "honesty",
		"recovery",
	}
	const byFinding = "one owner"

	sentences := sceneOf(sample.HungLeader()).impacts()
	for _, o := range check.All() {
		if name := o.Name(); name != byFinding && !slices.Contains(quoted, name) {
			require.Contains(t, sentences, name, "give it a sentence in impacts, or list it here")
		}
	}
}

func TestShortTimeCarriesRoundedUnits(t *testing.T) {
	for ms, want := range map[float64]string{
		250: "250ms", 1500: "1.5s", 125_000: "2m05s", 119_700: "2m00s", 3_599_700: "1h00m", 7_199_000: "1h59m",
	} {
		require.Equal(t, want, shortTime(ms))
	}
}
