// Package scope works out what the switches of a fault do to a cluster.
package scope

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/model/harm"
	"github.com/stormwatch/stormwatch/harness/point"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Switch is a harness.Switch.
type Switch struct {
	Member   *cluster.Member
	Point    point.Name
	Decision point.Decision
}

// Of adds what the switches affect to a scope. So a fault that consists of switches need not say what it affects.
func Of(b bound.Bounds, switches []Switch, s record.Scope) record.Scope {
	hasOnlySwitches := len(switches) > 0 && len(s.Members) == 0
	if hasOnlySwitches && !slices.ContainsFunc(switches, doesMoreThanDisconnect) {
		s.Harm |= harm.OnlyDisconnects
	}

	for _, one := range switches {
		m := one.Member
		s.Cluster = m.Cluster().Name()
		if p, manager := one.Point.Manager(); manager > 0 {
			one.Point, s.Manager = p, manager
		}
		row := rowOf(one.Point)
		s.Touch(m.Name(), row.effect(b.Timing, one.Decision))
		s.Harm |= row.harms[one.Decision.Kind]
		from, to, betweenPeers := one.Point.Peers(m.Name())
		if betweenPeers {
			s.Touch(from, 0)
			s.Touch(to, 0)
		}
		switch {
		case betweenPeers && (one.Decision.Stops() || 2*one.Decision.Longest() >= b.Timing.Election):
			s.Cut = append(s.Cut, [2]string{from, to}) // a vote takes a round trip, so this delay prevents elections
		case row.slows:
			s.Slow = max(s.Slow, one.Decision.Longest())
		}
	}
	return s
}

func doesMoreThanDisconnect(s Switch) bool {
	hitsClients := slices.Contains([]point.Name{point.ClientAccept, point.ClientRead, point.ClientWrite}, s.Point)
	disconnects := s.Decision.Kind == point.Reset || s.Decision.Kind == point.Refuse
	return !hitsClients || !disconnects
}
