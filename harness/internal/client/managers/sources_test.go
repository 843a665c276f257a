package managers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestViewSourceChangesOnlyOnce(t *testing.T) {
	r := runstate.New(t.Context(), "", bound.Outside(), 0)
	defer r.End()
	all := &Group{Run: r}

	all.SetSources(Sources{})
	all.useTraffic(nil, &clusterUsage{})
	all.DropView()
	require.Equal(t, Traffic, all.Sources().View)
	require.Equal(t, []record.Kind{cluster.RewriteKind}, r.Recorder.Copy().Kinds)

	all.SetSources(Sources{})
	all.DropView()
	all.useTraffic(nil, &clusterUsage{})
	require.Equal(t, None, all.Sources().View)
	require.Equal(t, Traffic, all.Sources().Keys)
	require.Empty(t, r.Recorder.Copy().Kinds)
}
