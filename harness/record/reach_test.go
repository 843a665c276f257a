package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

func TestUndialedMemberGrantsNoTime(t *testing.T) {
	const from, to = time.Minute, 2 * time.Minute
	connect := func(member string, at time.Duration) func(*Record) {
		return func(r *Record) {
			r.Connections = append(r.Connections, delivery.Connection{Cluster: "alpha", Member: member, Opened: at, Closed: -1})
		}
	}

	for name, c := range map[string]struct {
		change     func(*Record)
		grantsTime bool
	}{
		"a fault on a member that the manager never dialed gives no time to recover":        {func(*Record) {}, false},
		"a fault gives no time to recover if the manager dialed the member only afterwards": {connect("m3", to+time.Second), false},
		"a fault gives time to recover if the manager has an idle connection to the member": {connect("m3", 0), true},
		"a fault gives time to recover if the manager's dial to the member hangs": {
			func(r *Record) { r.Deliveries["alpha"].Uses = []delivery.Use{{Member: "m3", At: from}} }, true,
		},
		"a failed name lookup gives time to recover without any dial":    {func(r *Record) { r.Faults[0].Name = "LoseName" }, true},
		"a fault between members gives time to recover without any dial": {func(r *Record) { r.Faults[0].Name = "Isolate" }, true},
		"a user-defined fault gives time to recover without any dial":    {func(r *Record) { r.Faults[0].Name = "Mine" }, true},
		"a fault on an undialed member gives time to recover if there is a second manager": {
			func(r *Record) { r.Others = []*Record{Empty()} }, true,
		},
		"a fault on an undialed member gives time to recover in real time": {func(r *Record) { r.Timing.Slack = time.Second }, true},
		"a fault gives time to recover if the harness saw none of the manager's connections": {
			func(r *Record) { r.Connections = nil }, true,
		},
	} {
		r := Empty()
		r.Manager = 1
		r.Timing = bound.Production()
		r.End = time.Hour
		r.Deliveries = map[string]*delivery.Log{"alpha": {}}
		r.Faults = []Fault{{Name: "Blackhole", From: from, To: to, Scope: ScopeOf("alpha", Unreachable, "m3")}}
		connect("m1", 0)(r)
		c.change(r)

		require.Equal(t, c.grantsTime, len(r.Disruptions("alpha").Disrupted()) > 0, name)
	}
}
