package cluster

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/record"
)

// Switch is one failpoint that a fault enables, with its decision. It mirrors harness.Switch.
type Switch struct {
	Member   *Member
	Point    point.Name
	Decision point.Decision
}

// ScopeOf returns s, extended by the members and effects that the switches cause. So a fault that consists only of switches need not
// declare its scope.
func ScopeOf(b bound.Bounds, switches []Switch, s record.Scope) record.Scope {
	hasOnlySwitches := len(switches) > 0 && len(s.Members) == 0
	if hasOnlySwitches && !slices.ContainsFunc(switches, doesMoreThanDisconnect) {
		s.Harm |= faultkind.OnlyDisconnects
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
			// A vote takes a round trip, so a delay of half the election timeout prevents elections just as a cut link does.
			s.Cut = append(s.Cut, [2]string{from, to})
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
