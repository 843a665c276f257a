package managers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/extensions/programs/program"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestSourcesFollowKindAndWorkload(t *testing.T) {
	a, b := record.Kind{Name: "a"}, record.Kind{Name: "b"}
	facts, locks := &cluster.Workload{Kinds: []record.Kind{a, b}}, &cluster.Workload{Name: "locks"}
	started, controller := Program(program.Exec{Command: "x"}), Replicas(program.Exec{Command: "x", Kubernetes: true}, "", nil)
	for name, c := range map[string]struct {
		kind     Kind
		workload *cluster.Workload
		shown    []string
		noView   string
		want     Sources
	}{
		"code":  {kind: GoCode(false), workload: facts, want: Sources{Kinds: facts.Kinds}},
		"owner": {kind: GoCode(false), workload: facts, noView: "why", want: Sources{View: None, NoView: "why"}},
		"code without a view": {
			kind: GoCode(true), workload: facts,
			want: Sources{View: Traffic, Keys: Traffic, Leases: Traffic, Kinds: []record.Kind{a, b, cluster.RewriteKind}},
		},
		"program": {kind: started, workload: facts, shown: []string{"b"}, want: Sources{Leases: Traffic, Kinds: []record.Kind{b}}},
		"controller": {
			kind: controller, workload: locks,
			want: Sources{View: None, Claims: AuditLog, Leases: Traffic, NoView: "the workload locks has no facts to show"},
		},
	} {
		got, err := c.kind.Sources(c.workload, c.shown, c.noView)
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
	}
}

func TestViewSourceChangesOnlyOnce(t *testing.T) {
	r := run.New(t.Context(), "", bound.Outside(), 0)
	defer r.End()
	all := &Group{Run: r}

	all.SetSources(Sources{})
	all.useTraffic(nil, &clusterUsage{})
	all.dropView()
	require.Equal(t, Traffic, all.Sources().View)
	require.Equal(t, []record.Kind{cluster.RewriteKind}, r.Recorder.Copy().Kinds)

	all.SetSources(Sources{})
	all.dropView()
	all.useTraffic(nil, &clusterUsage{})
	require.Equal(t, None, all.Sources().View)
	require.Equal(t, Traffic, all.Sources().Keys)
	require.Empty(t, r.Recorder.Copy().Kinds)
}
