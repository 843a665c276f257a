package program

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/client/managers"
	"github.com/stormwatch/stormwatch/harness/internal/client/subprocess"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestSourcesFollowKindAndWorkload(t *testing.T) {
	a, b := record.Kind{Name: "a"}, record.Kind{Name: "b"}
	facts, locks := &cluster.Workload{Kinds: []record.Kind{a, b}}, &cluster.Workload{Name: "locks"}
	started := Kind(subprocess.Exec{Command: "x"})
	controller := Replicas(subprocess.Exec{Command: "x", Kubernetes: true}, "", nil)
	for name, c := range map[string]struct {
		kind     managers.Kind
		workload *cluster.Workload
		shown    []string
		noView   string
		want     managers.Sources
	}{
		"a Go client with a view is checked on all kinds of entries of the workload": {
			kind: managers.GoCode(false), workload: facts, want: managers.Sources{Kinds: facts.Kinds},
		},
		"a Go client that gives a reason for having no view gets no view source": {
			kind: managers.GoCode(false), workload: facts, noView: "why", want: managers.Sources{View: managers.None, NoView: "why"},
		},
		"a viewless Go client has its view and keys and leases read from its traffic": {
			kind: managers.GoCode(true), workload: facts,
			want: managers.Sources{
				View: managers.Traffic, Keys: managers.Traffic, Leases: managers.Traffic, Kinds: []record.Kind{a, b, cluster.RewriteKind},
			},
		},
		"a program is checked only on the kinds of entries that it shows": {
			kind: started, workload: facts, shown: []string{"b"},
			want: managers.Sources{Leases: managers.Traffic, Kinds: []record.Kind{b}},
		},
		"a Kubernetes controller has no view and its lock claims come from the audit log": {
			kind: controller, workload: locks,
			want: managers.Sources{
				View: managers.None, Claims: managers.AuditLog, Leases: managers.Traffic, NoView: "the workload locks has no facts to show",
			},
		},
	} {
		got, err := c.kind.Sources(c.workload, c.shown, c.noView)
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
	}
}
