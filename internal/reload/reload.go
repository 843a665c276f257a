// Package reload lists what a reload of the configuration can do to a manager's clusters. The scenarios, the soak test and the record share
// it. Begin reading at [Kind].
package reload

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Kind is what a reload does to one cluster. Its value is a phrase that is printed before the cluster's name, as in "removed alpha".
type Kind string

// The kinds. A login consists of a user, a password and certificates.
const (
	Keep            Kind = "kept"
	Add             Kind = "added"
	Remove          Kind = "removed"
	ChangeEndpoints Kind = "changed the endpoints of"
	ChangeLogin     Kind = "changed the login of"
)

// Pair is what one reload does to two clusters, in the order of the manager's list.
type Pair [2]Kind

// Pairs returns every combination of two kinds once. They are ordered so that a manager that starts with both clusters can apply them one
// after another.
func Pairs() []Pair {
	return []Pair{
		{Keep, Keep},
		{Keep, Remove},
		{Remove, Add},
		{Add, Remove},
		{Keep, Add},
		{Remove, Keep},
		{Add, Keep},
		{Remove, Remove},
		{Add, Add},

		{ChangeLogin, Keep},
		{Keep, ChangeLogin},
		{ChangeLogin, ChangeLogin},
		{ChangeLogin, Remove},
		{ChangeLogin, Add},
		{Remove, ChangeLogin},
		{Add, ChangeLogin},

		{ChangeEndpoints, Keep},
		{Keep, ChangeEndpoints},
		{ChangeEndpoints, ChangeEndpoints},
		{ChangeEndpoints, Remove},
		{ChangeEndpoints, Add},
		{Remove, ChangeEndpoints},
		{Add, ChangeEndpoints},
		{ChangeEndpoints, ChangeLogin},
		{ChangeLogin, ChangeEndpoints},
	}
}

// Change records that a reload added, removed or changed a cluster.
type Change struct {
	Kind    Kind
	Cluster string
}

// Event is one reload during a run, that is, any call of the manager's Apply except the first. Number counts the reloads from 1.
type Event struct {
	Number  int
	At      time.Duration
	Changes []Change
}

// Affects reports whether the reload added, removed or changed a cluster.
func (e Event) Affects(cluster string) bool {
	return slices.ContainsFunc(e.Changes, func(c Change) bool { return c.Cluster == cluster })
}

// String returns a phrase such as "reload 3, which removed alpha and added beta".
func (e Event) String() string {
	var changes []string
	for _, c := range e.Changes {
		changes = append(changes, fmt.Sprintf("%s %s", c.Kind, c.Cluster))
	}
	if len(changes) == 0 {
		changes = []string{"changed no cluster"}
	}

	return fmt.Sprintf("reload %d, which %s", e.Number, strings.Join(changes, " and "))
}
