package lanes

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/report/page/internal/sample"
)

// A check without a sentence still gets a page, which quotes its evidence. That has to be a decision.
func TestEachCheckHasASentence(t *testing.T) {
	quoted := []string{
		"load", "watch promises", "no way back", "nothing lost", "idle timeout", "own keys", "end state", "leaks", "gentleness", "honesty",
		"recovery",
	}
	const byFinding = "one owner"

	sentences := sceneOf(sample.HungLeader()).impacts()
	for _, o := range oracle.All() {
		if name := o.Name(); name != byFinding && !slices.Contains(quoted, name) {
			require.Contains(t, sentences, name, "give it a sentence in impacts, or list it here")
		}
	}
}
