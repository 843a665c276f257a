package objects

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func graphOf(objects ...*record.ControllerWrite) *ownerGraph[record.ControllerWrite] {
	g := newOwnerGraph(func(d *record.ControllerWrite) string { return d.Owner })
	for _, o := range objects {
		g.Add(*o, o)
	}
	return g
}

func TestRootFollowsCurrentOwners(t *testing.T) {
	store := &record.ControllerWrite{UID: "store", Owner: "unknown"}
	set := &record.ControllerWrite{UID: "set"}
	pod := &record.ControllerWrite{UID: "pod", Owner: "set"}
	g := graphOf(pod, set, store, &record.ControllerWrite{Name: "without a UID"})
	require.Same(t, set, g.Root(pod))

	set.Owner = "store"
	require.Same(t, store, g.Root(pod))

	store.Owner = "set"
	require.Contains(t, []*record.ControllerWrite{set, store}, g.Root(pod))
}

func TestRecreatedOwnerGetsNoOldChildren(t *testing.T) {
	first := &record.ControllerWrite{Resource: "stores", Name: "a", UID: "1"}
	second := &record.ControllerWrite{Resource: "stores", Name: "a", UID: "2"}
	child := &record.ControllerWrite{Resource: "pods", Name: "a", UID: "3", Owner: "1"}
	g := graphOf(first, second, child)

	require.Same(t, second, g.ByName("stores", "a"))
	require.Same(t, first, g.Owner(child))
}
