package schedule

import (
	"strings"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// Inject is the action that injects a fault. Undoing it heals the fault.
type Inject struct{ Fault fault.Fault }

func (a Inject) String() string { return a.Fault.String() }

// Clusters returns the clusters of the fault.
func (a Inject) Clusters() []string { return a.Fault.Clusters() }

func (a Inject) begin(w *harness.World) (func(), error) {
	injected, err := w.Begin(a.Fault)
	if err != nil {
		return nil, err
	}
	return injected.Heal, nil
}

// Apply is the action that reloads the manager's configuration, so that it manages exactly the named clusters. It cannot be undone.
type Apply struct{ Names []string }

func (a Apply) String() string { return "Apply(" + strings.Join(a.Names, ", ") + ")" }

// Clusters returns the clusters that are managed from then on.
func (a Apply) Clusters() []string { return a.Names }

func (a Apply) begin(w *harness.World) (func(), error) {
	managed := make([]*harness.Cluster, len(a.Names))
	for i, name := range a.Names {
		managed[i] = w.Cluster(name)
	}
	return nil, w.Reload(managed...)
}

// Rest is the action that pauses the workload on a cluster. Undoing it resumes the workload.
type Rest struct{ Cluster string }

func (a Rest) String() string { return "Rest(" + a.Cluster + ")" }

// Clusters returns the cluster whose load is paused.
func (a Rest) Clusters() []string { return []string{a.Cluster} }

func (a Rest) begin(w *harness.World) (func(), error) {
	return (*cluster.Cluster)(w.Cluster(a.Cluster)).TryPauseLoad()
}

// Rival is the action that starts a second instance of the manager on all clusters; see [harness.World.StartRival]. Undoing it closes that
// instance. A schedule can have at most one such step.
type Rival struct{}

func (Rival) String() string { return "Rival()" }

// Clusters returns nil: the action names no cluster.
func (Rival) Clusters() []string { return nil }

func (Rival) begin(w *harness.World) (func(), error) {
	w.StartRival()
	return w.CloseRival, nil
}

// Close is the action that closes the manager while the schedule continues; see [harness.World.BeginClose]. It cannot be undone, and no
// Apply, Rival or Close may follow it.
type Close struct{}

func (Close) String() string { return "Close()" }

// Clusters returns nil: the action names no cluster.
func (Close) Clusters() []string { return nil }

func (Close) begin(w *harness.World) (func(), error) { return w.BeginClose(), nil }
