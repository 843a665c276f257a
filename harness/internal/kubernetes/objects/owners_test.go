package objects

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func graphOf(objects ...*record.Deed) *ownerGraph[record.Deed] {
	g := newOwnerGraph(func(d *record.Deed) string { return d.Owner })
	for _, o := range objects {
		g.Add(*o, o)
	}
	return g
}

func TestRootFollowsCurrentOwners(t *testing.T) {
	store := &record.Deed{UID: "store", Owner: "unknown"}
	set := &record.Deed{UID: "set"}
	pod := &record.Deed{UID: "pod", Owner: "set"}
	g := graphOf(pod, set, store, &record.Deed{Name: "without a UID"})
	require.Same(t, set, g.Root(pod))

	set.Owner = "store"
	require.Same(t, store, g.Root(pod))

	store.Owner = "set"
	require.Contains(t, []*record.Deed{set, store}, g.Root(pod))
}

func TestRecreatedOwnerGetsNoOldChildren(t *testing.T) {
	first := &record.Deed{Resource: "stores", Name: "a", UID: "1"}
	second := &record.Deed{Resource: "stores", Name: "a", UID: "2"}
	child := &record.Deed{Resource: "pods", Name: "a", UID: "3", Owner: "1"}
	g := graphOf(first, second, child)

	require.Same(t, second, g.ByName("stores", "a"))
	require.Same(t, first, g.Owner(child))
}
