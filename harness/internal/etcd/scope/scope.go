// Package scope works out what the switches of a fault do to a cluster.
package scope

import (
	"slices"
	"strings"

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
		s.Touch(m.Name(), effect(b, one))
		s.Harm |= harmOf(one)
		from, to, betweenPeers := one.Point.Peers(m.Name())
		if betweenPeers {
			s.Touch(from, 0)
			s.Touch(to, 0)
		}
		switch {
		case betweenPeers && (one.Decision.Stops() || 2*one.Decision.Longest() >= b.Timing.Election):
			s.Cut = append(s.Cut, [2]string{from, to}) // a vote takes a round trip, so this delay prevents elections
		case betweenPeers, one.Point == point.WALSave, one.Point == point.ClientRead, one.Point == point.ClientWrite:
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

// effect returns what a decision at a fault point does to its member.
func effect(b bound.Bounds, s Switch) record.Effect {
	stops, longest := s.Decision.Stops(), s.Decision.Longest()
	unanswered := stops || longest >= b.Timing.RequestTimeout
	at, _, _ := strings.Cut(string(s.Point), "/") // ignore the watch, peer or method
	switch point.Name(at) {
	case point.WALSave: // a member must write its vote before it sends it
		return effectIf(stops || longest >= b.Timing.Election, record.Crippled)
	case point.Apply:
		return effectIf(stops, record.Crippled)
	case point.WatchEvent:
		return record.Withheld | record.Behind // code outside the harness may test either flag
	case point.WatchCreate:
		return effectIf(unanswered, record.Withheld)
	case point.ClientAccept, point.Resolve:
		return effectIf(unanswered, record.Unreachable)
	case point.ClientRead, point.ClientWrite:
		return effectIf(unanswered, record.Unreachable) | effectIf(stops && s.Decision.Kind != point.Reset, record.Silent)
	case point.ProgressResponse:
		return record.Silent
	}
	_, unary := s.Point.Method()
	return effectIf(unary && unanswered, record.Unreachable)
}

// harms has the harm of each decision at a fault point that has one.
var harms = map[point.Name]map[point.Kind]harm.Set{
	point.WatchEvent:       {point.Delay: harm.DelaysEvents},
	point.ProgressResponse: {point.Drop: harm.DropsProgress},
	point.WatchCreate:      {point.Drop: harm.DropsNewWatches},
	point.LeaseKeepAlive:   {point.Drop: harm.DropsRenewals},
	point.Resolve:          {point.Refuse: harm.BreaksName, point.Hang: harm.BreaksName},
}

// harmOf returns the harm that a switch does, or zero.
func harmOf(s Switch) harm.Set {
	if _, _, betweenPeers := s.Point.Peers(s.Member.Name()); betweenPeers && s.Decision.Stops() {
		return harm.CutsPeers
	}
	if _, unary := s.Point.Method(); unary && s.Decision.Kind == point.Drop {
		return harm.DropsResponses
	}

	at, _, _ := strings.Cut(string(s.Point), "/") // ignore the watch
	return harms[point.Name(at)][s.Decision.Kind]
}

func effectIf(cond bool, e record.Effect) record.Effect {
	if cond {
		return e
	}
	return 0
}
