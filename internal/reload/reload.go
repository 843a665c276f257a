// Package reload lists what a reload can do to a manager's clusters. The scenarios, the soak and the record share it.
package reload

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Kind is what a reload does to one cluster. Its text fits before the cluster's name.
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

// Pairs returns every pair once. Each is possible after the one before, for a manager that starts with both clusters.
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

// Change is what a reload did to a cluster that it did not just keep.
type Change struct {
	Kind    Kind
	Cluster string
}

// Event is a reload in a run: any Apply but the first. Number counts them from 1.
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
