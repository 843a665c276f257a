package objects

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

func graphOf(objects ...*audit.Write) *ownerGraph[audit.Write] {
	g := newOwnerGraph(func(d *audit.Write) string { return d.Owner })
	for _, o := range objects {
		g.Add(*o, o)
	}
	return g
}

func TestRootFollowsCurrentOwners(t *testing.T) {
	store := &audit.Write{UID: "store", Owner: "unknown"}
	set := &audit.Write{UID: "set"}
	pod := &audit.Write{UID: "pod", Owner: "set"}
	g := graphOf(pod, set, store, &audit.Write{Name: "without a UID"})
	require.Same(t, set, g.Root(pod))

	set.Owner = "store"
	require.Same(t, store, g.Root(pod))

	store.Owner = "set"
	require.Contains(t, []*audit.Write{set, store}, g.Root(pod))
}

func TestRecreatedOwnerGetsNoOldChildren(t *testing.T) {
	first := &audit.Write{Resource: "stores", Name: "a", UID: "1"}
	second := &audit.Write{Resource: "stores", Name: "a", UID: "2"}
	child := &audit.Write{Resource: "pods", Name: "a", UID: "3", Owner: "1"}
	g := graphOf(first, second, child)

	require.Same(t, second, g.ByName("stores", "a"))
	require.Same(t, first, g.Owner(child))
}
