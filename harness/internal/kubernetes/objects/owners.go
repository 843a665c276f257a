package objects

import (
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// ownerGraph indexes objects of type T by UID and by name. The caller decides which write creates a new object, and passes that write to
// Add.
type ownerGraph[T any] struct {
	ownerUID func(*T) string
	byUID    map[string]*T
	byName   map[objectName]*T
}

type objectName struct{ resource, name string }

// newOwnerGraph returns an empty graph. It calls ownerUID whenever it needs an object's owner, so an adoption takes effect at once.
func newOwnerGraph[T any](ownerUID func(*T) string) *ownerGraph[T] {
	return &ownerGraph[T]{ownerUID: ownerUID, byUID: map[string]*T{}, byName: map[objectName]*T{}}
}

// Add adds the object that a write shows. An earlier object of the same name can then be found only by its UID.
func (g *ownerGraph[T]) Add(write audit.Write, object *T) {
	g.byName[objectName{write.Resource, write.Name}] = object
	if write.UID != "" {
		g.byUID[write.UID] = object
	}
}

// ByUID returns the object with a UID; nil if there is none.
func (g *ownerGraph[T]) ByUID(uid string) *T { return g.byUID[uid] }

// ByName returns the latest object of a resource with a name; nil if there is none.
func (g *ownerGraph[T]) ByName(resource, name string) *T { return g.byName[objectName{resource, name}] }

// Owner returns the owner of an object; nil if it has none in the graph.
func (g *ownerGraph[T]) Owner(object *T) *T { return g.byUID[g.ownerUID(object)] }

// Root returns the topmost known owner of an object, or the object itself. If its owners form a cycle, it returns one of them.
func (g *ownerGraph[T]) Root(object *T) *T {
	for range len(g.byUID) {
		owner := g.Owner(object)
		if owner == nil {
			break
		}
		object = owner
	}
	return object
}

// isBuiltInFinalizer reports whether a finalizer belongs to Kubernetes' garbage collector, or protects a built-in object that is in use, as
// kubernetes.io/pvc-protection does. Most runs have no kube-controller-manager, so such a finalizer is never removed.
func isBuiltInFinalizer(finalizer string) bool {
	isProtection := strings.HasPrefix(finalizer, "kubernetes.io/") && strings.HasSuffix(finalizer, "-protection")
	return finalizer == "orphan" || finalizer == "foregroundDeletion" || isProtection
}
