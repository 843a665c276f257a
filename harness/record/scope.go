package record

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/harm"
)

// Scope is what a fault affects in one cluster. All members are names.
type Scope struct {
	// Cluster is empty for a fault of the manager itself.
	Cluster string
	// Manager is the number of the only manager that it affects. Zero: it affects all.
	Manager int
	// Members are the members that it affects in any way, each with the effect on it.
	Members []Touched
	// Cut are the pairs of members, from and to, between which it stops raft traffic in that direction.
	Cut [][2]string
	// Slow is the extra time that a request may take if it needs one of these members.
	Slow time.Duration
	// Revokes means that the managers' keys may be gone because of it, alone or with their leases, and that nothing tells them.
	Revokes bool
	// ReadOnly means that the cluster refuses writes. Reads and watches continue.
	ReadOnly bool
	// Strands means that open connections go silent for good, while new ones work: those to its members, or for a fault of the manager
	// itself, those to its API server.
	Strands bool
	// Harm says what else it does. The harness derives that from the fault's switches, so users need not set it.
	Harm harm.Set
}

// Itself reports whether the fault hits the manager rather than a cluster.
func (s Scope) Itself() bool { return s.Cluster == "" && s.Manager > 0 }

// Touched is a member that a fault affects.
type Touched struct {
	Member string
	Effect Effect
}

// Effect is what a fault does to a member: a set of flags.
type Effect uint8

const (
	// Crippled means that the member cannot take part in a quorum, or executes nothing.
	Crippled Effect = 1 << iota
	// Unreachable means that clients cannot count on reaching it. Open connections may keep working.
	Unreachable
	// Silent means that what it sends on watches may not arrive, progress included, without any error.
	Silent
	// Behind means that what it sends on watches may come late. The checks do not use it.
	Behind
	// Withheld means that it holds back or loses the events of watches, so that a watch on it does not keep its promises.
	Withheld
)

// ScopeOf is the scope of a fault that affects members of a cluster alike.
func ScopeOf(cluster string, e Effect, members ...string) Scope {
	s := Scope{Cluster: cluster}
	for _, m := range members {
		s.Touch(m, e)
	}
	return s
}

// Touch adds a member, or effects on it.
func (s *Scope) Touch(member string, e Effect) {
	for i := range s.Members {
		if s.Members[i].Member == member {
			s.Members[i].Effect |= e
			return
		}
	}
	s.Members = append(s.Members, Touched{member, e})
}

// Names are the names of the members that it affects.
func (s Scope) Names() []string {
	var names []string
	for _, m := range s.Members {
		names = append(names, m.Member)
	}
	return names
}

// Does reports whether the fault has this effect on any member.
func (s Scope) Does(e Effect) bool {
	return slices.ContainsFunc(s.Members, func(m Touched) bool { return m.Effect&e != 0 })
}

// Touches reports whether the fault affects a member of a cluster in all of these ways; with none, whether it affects it at all.
func (f Fault) Touches(cluster, member string, e Effect) bool {
	return f.Scope.Cluster == cluster &&
		slices.ContainsFunc(f.Scope.Members, func(m Touched) bool { return m.Member == member && m.Effect&e == e })
}

// Hurt returns the fault's targets: the members that it names, or all affected members if it names none. The two can differ: Isolate
// affects every member, since none hears the isolated one.
func (f Fault) Hurt() []string {
	if len(f.On) > 0 {
		return slices.Concat(f.On, f.Against)
	}
	return f.Scope.Names()
}
