package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/told"
)

func TestUndialedMemberGrantsNoTime(t *testing.T) {
	const from, to = time.Minute, 2 * time.Minute
	connect := func(member string, at time.Duration) func(*Record) {
		return func(r *Record) {
			r.Connections = append(r.Connections, Connection{Cluster: "alpha", Member: member, Opened: at, Closed: -1})
		}
	}

	for name, c := range map[string]struct {
		change     func(*Record)
		grantsTime bool
	}{
		"never dialed":           {func(*Record) {}, false},
		"dialed after the fault": {connect("m3", to+time.Second), false},
		"an idle connection":     {connect("m3", 0), true},
		"a dial that hangs":      {func(r *Record) { r.Told["alpha"].Uses = []delivery.Use{{Member: "m3", At: from}} }, true},
		"a failed lookup":        {func(r *Record) { r.Faults[0].Name = "LoseName" }, true},
		"a fault of raft":        {func(r *Record) { r.Faults[0].Name = "Isolate" }, true},
		"a user's own fault":     {func(r *Record) { r.Faults[0].Name = "Mine" }, true},
		"a rival":                {func(r *Record) { r.Others = []*Record{Empty()} }, true},
		"real time":              {func(r *Record) { r.Timing.Slack = time.Second }, true},
		"unseen traffic":         {func(r *Record) { r.Connections = nil }, true},
	} {
		r := Empty()
		r.Manager = 1
		r.Timing = bound.Production()
		r.End = time.Hour
		r.Told = map[string]*told.Log{"alpha": {}}
		r.Faults = []Fault{{Name: "Blackhole", From: from, To: to, Scope: ScopeOf("alpha", Unreachable, "m3")}}
		connect("m1", 0)(r)
		c.change(r)

		require.Equal(t, c.grantsTime, len(r.Trouble("alpha").Wrong()) > 0, name)
	}
}
