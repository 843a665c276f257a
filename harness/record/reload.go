package record

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// ReloadKind is what a reload does to one cluster. Its value is a phrase that is printed before the cluster's name, as in "removed alpha".
type ReloadKind string

// The kinds. A login consists of a user, a password and certificates.
const (
	ReloadKeeps            ReloadKind = "kept"
	ReloadAdds             ReloadKind = "added"
	ReloadRemoves          ReloadKind = "removed"
	ReloadChangesEndpoints ReloadKind = "changed the endpoints of"
	ReloadChangesLogin     ReloadKind = "changed the login of"
)

// ReloadPair is what one reload does to two clusters, in the order of the manager's list.
type ReloadPair [2]ReloadKind

// ReloadPairs returns every combination of two kinds once. They are ordered so that a manager that starts with both clusters can apply them
// one after another.
func ReloadPairs() []ReloadPair {
	return []ReloadPair{
		{ReloadKeeps, ReloadKeeps},
		{ReloadKeeps, ReloadRemoves},
		{ReloadRemoves, ReloadAdds},
		{ReloadAdds, ReloadRemoves},
		{ReloadKeeps, ReloadAdds},
		{ReloadRemoves, ReloadKeeps},
		{ReloadAdds, ReloadKeeps},
		{ReloadRemoves, ReloadRemoves},
		{ReloadAdds, ReloadAdds},

		{ReloadChangesLogin, ReloadKeeps},
		{ReloadKeeps, ReloadChangesLogin},
		{ReloadChangesLogin, ReloadChangesLogin},
		{ReloadChangesLogin, ReloadRemoves},
		{ReloadChangesLogin, ReloadAdds},
		{ReloadRemoves, ReloadChangesLogin},
		{ReloadAdds, ReloadChangesLogin},

		{ReloadChangesEndpoints, ReloadKeeps},
		{ReloadKeeps, ReloadChangesEndpoints},
		{ReloadChangesEndpoints, ReloadChangesEndpoints},
		{ReloadChangesEndpoints, ReloadRemoves},
		{ReloadChangesEndpoints, ReloadAdds},
		{ReloadRemoves, ReloadChangesEndpoints},
		{ReloadAdds, ReloadChangesEndpoints},
		{ReloadChangesEndpoints, ReloadChangesLogin},
		{ReloadChangesLogin, ReloadChangesEndpoints},
	}
}

// ReloadChange records that a reload added, removed or changed a cluster.
type ReloadChange struct {
	Kind    ReloadKind
	Cluster string
}

// Reload is one reload during a run, that is, any call of the manager's Apply except the first. Number counts the reloads from 1.
type Reload struct {
	Number  int
	At      time.Duration
	Changes []ReloadChange
}

// Affects reports whether the reload added, removed or changed a cluster.
func (e Reload) Affects(cluster string) bool {
	return slices.ContainsFunc(e.Changes, func(c ReloadChange) bool { return c.Cluster == cluster })
}

// String returns a phrase such as "reload 3, which removed alpha and added beta".
func (e Reload) String() string {
	var changes []string
	for _, c := range e.Changes {
		changes = append(changes, fmt.Sprintf("%s %s", c.Kind, c.Cluster))
	}
	if len(changes) == 0 {
		changes = []string{"changed no cluster"}
	}

	return fmt.Sprintf("reload %d, which %s", e.Number, strings.Join(changes, " and "))
}
