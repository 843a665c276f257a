package check_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestEachCheckCatchesAManager(t *testing.T) {
	caught := map[string]bool{
		check.Load{}.Name(): true, check.Promises{}.Name(): true, // These two checks judge the run, so no manager can fail them.
		check.Availability{}.Name(): true, // This check needs a probe, which only a program has.
		check.EndState{}.Name():     true, // This check needs objects, which only a controller has.
	}
	for _, m := range scenarios.Managers() {
		caught[m.Caught] = true
	}
	for _, o := range check.All() {
		require.True(t, caught[o.Name()], "the check %s catches no manager", o.Name())
	}
}
