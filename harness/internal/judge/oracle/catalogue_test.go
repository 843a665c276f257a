package oracle_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/judge/oracle"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestEachCheckCatchesAManager(t *testing.T) {
	caught := map[string]bool{
		oracle.Load{}.Name(): true, oracle.Promises{}.Name(): true, // These two checks judge the run, so no manager can fail them.
		oracle.Availability{}.Name(): true, // This check needs a probe, which only a program has.
		oracle.EndState{}.Name():     true, // This check needs objects, which only a controller has.
	}
	for _, m := range scenarios.Managers() {
		caught[m.Caught] = true
	}
	for _, o := range oracle.All() {
		require.True(t, caught[o.Name()], "the check %s catches no manager", o.Name())
	}
}
