package lab

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

func TestLivePageNamesTheSessionsEngine(t *testing.T) {
	s := &session{engine: "process 3.5.21", candidate: counters.Watching()}
	var shown string
	scenario := harness.Scenario{Name: "lab", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		s.world = w
		shown = s.snapshot().Engine
	}}
	harness.Execute(t.Context(), virtual.New(t, 1), scenario, s.candidate, harness.Options{})
	require.Equal(t, "process 3.5.21", shown)
}
