package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestExitsCoverAllInstancesAndClusters(t *testing.T) {
	r := record.Empty()
	r.Faults = []record.Fault{{Name: "KillManager"}}
	require.Zero(t, Exits(r))

	r.Faults = append(r.Faults, record.Fault{Name: runstate.SelfExitFault})
	r.Deliveries = map[string]*delivery.Log{"alpha": {Exits: 2}, "beta": {Exits: 4}}
	r.Others = []*record.Record{{Run: r.Run, Deliveries: map[string]*delivery.Log{"alpha": {Exits: 8}}}}
	require.Equal(t, 15, Exits(r))
}
