package cluster

import (
	"strings"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/record"
)

// row describes how the decisions at one failpoint affect its member.
type row struct {
	// effects maps each effect on the member to the condition under which a decision has it. The checks use the effects to decide what a
	// manager is excused from, and what it must notice.
	effects effects
	harms   harms
	// slows means that a delay here holds up requests.
	slows bool
}

type (
	effects   = map[record.Effect]condition
	harms     = map[point.Kind]faultkind.Harm
	condition = func(bound.Timing, point.Decision) bool
)

// rows has a row for each failpoint. The key is the failpoint's base name, without a suffix that selects a manager, watch, peer or method.
var rows = map[point.Name]row{
	// A slow WAL can block elections, because a member must persist its vote before it sends it.
	point.WALSave: {effects: effects{record.Crippled: outlastsElection}, slows: true},
	point.Apply:   {effects: effects{record.Crippled: stops}},
	point.Resolve: {
		effects: effects{record.Unreachable: outlastsRequest},
		harms:   harms{point.Refuse: faultkind.BreaksName, point.Hang: faultkind.BreaksName},
	},
	point.ClientAccept: {effects: effects{record.Unreachable: outlastsRequest}},
	point.ClientRead:   {effects: effects{record.Unreachable: outlastsRequest, record.Silent: stopsSilently}, slows: true},
	point.ClientWrite:  {effects: effects{record.Unreachable: outlastsRequest, record.Silent: stopsSilently}, slows: true},
	point.ProgressRequest: {
		// Only dropped progress requests count as Silent. Defragment delays them too and is also Unreachable, and the two effects together
		// would be taken for a dead connection.
		effects: effects{record.Silent: drops},
		harms:   harms{point.Drop: faultkind.DropsProgress},
	},
	point.ProgressResponse: {effects: effects{record.Silent: always}, harms: harms{point.Drop: faultkind.DropsProgress}},
	point.WatchEvent: {
		effects: effects{record.Withheld | record.Behind: always}, // both flags, because users' code may test either
		harms:   harms{point.Delay: faultkind.DelaysEvents},
	},
	point.WatchCreate:    {effects: effects{record.Withheld: outlastsRequest}, harms: harms{point.Drop: faultkind.DropsNewWatches}},
	point.LeaseKeepAlive: {harms: harms{point.Drop: faultkind.DropsRenewals}},
	"peer-send":          {harms: cutsPeers, slows: true},
	"peer-recv":          {harms: cutsPeers, slows: true},
	"unary":              {effects: effects{record.Unreachable: outlastsRequest}, harms: harms{point.Drop: faultkind.DropsResponses}},
	"request":            {}, // the faults on single requests set their scope themselves
}

var cutsPeers = harms{point.Drop: faultkind.CutsPeers, point.Hang: faultkind.CutsPeers, point.Reset: faultkind.CutsPeers}

func rowOf(n point.Name) row {
	base, _, _ := strings.Cut(string(n), "/")
	return rows[point.Name(base)]
}

// effect returns what a decision does to the member.
func (r row) effect(t bound.Timing, d point.Decision) (all record.Effect) {
	for effect, applies := range r.effects {
		if applies(t, d) {
			all |= effect
		}
	}
	return all
}

func always(bound.Timing, point.Decision) bool            { return true }
func stops(_ bound.Timing, d point.Decision) bool         { return d.Stops() }
func drops(_ bound.Timing, d point.Decision) bool         { return d.Kind == point.Drop }
func stopsSilently(_ bound.Timing, d point.Decision) bool { return d.Stops() && d.Kind != point.Reset }

func outlastsElection(t bound.Timing, d point.Decision) bool {
	return d.Stops() || d.Longest() >= t.Election
}

func outlastsRequest(t bound.Timing, d point.Decision) bool {
	return d.Stops() || d.Longest() >= t.RequestTimeout
}
