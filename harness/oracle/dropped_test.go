package oracle

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// brokenRules returns the rule of each failure of a check, or its finding if it has one.
func brokenRules(o Oracle, r *record.Record) (names []string) {
	for _, v := range o.judge(newManagers(r)[0]) {
		if v.Outcome == record.Failed {
			names = append(names, cmp.Or(v.Finding, v.Rule))
		}
	}
	return names
}

func TestDroppedFactAgesFromItsDrop(t *testing.T) {
	dropped := func(from, to float64) event {
		return all(seen("alpha", 1, 0.1, "b", "up"), show("alpha", from, "b", ""), show("alpha", to, "b", "up"))
	}

	for name, c := range map[string]struct {
		history *record.Record
		want    []string
		age     float64
	}{
		"for a moment":   {run(dropped(20, 21)), nil, 1},
		"for long":       {run(dropped(20, 40)), []string{rule.StayedAway}, 20},
		"during a fault": {run(dropped(20, 27), hang("alpha", 20, 30)), nil, 7},
		"until etcd deletes it": {
			run(seen("alpha", 1, 0.1, "b", "up"), show("alpha", 20, "b", ""), commit("alpha", 21, "b", "")), nil, 1,
		},
		"behind an update":       {run(dropped(20, 40), seen("alpha", 19, 21, "t", "1")), []string{rule.StaleView, rule.StayedAway}, 21},
		"around a shorter stall": {run(dropped(20, 40), seen("alpha", 25, 5, "t", "1")), []string{rule.StaleView, rule.StayedAway}, 20},
	} {
		require.Equal(t, c.want, brokenRules(Freshness{}, c.history), name)
		require.Equal(t, at(c.age), c.history.MaxStaleness(), name)
	}
}

// One of the facts was deleted in between, so its absence looks like that deletion.
func TestEmptiedViewHasNotGoneBack(t *testing.T) {
	both := func(when float64, value string) event {
		return func(r *record.Record) {
			changes := []record.Change{{Subject: subject("b1"), Value: value}, {Subject: subject("b2"), Value: value}}
			r.Views = append(r.Views, record.View{At: at(when), Cluster: "alpha", Changes: changes})
		}
	}
	history := run(commit("alpha", 1, "b1", "up"), commit("alpha", 1, "b2", "up"), both(2, "up"),
		commit("alpha", 19.9, "b2", ""), both(20, ""), both(20.1, "up"), show("alpha", 20.2, "b2", ""))

	require.Empty(t, brokenRules(NoWayBack{}, history))
	require.Contains(t, brokenRules(NothingLost{}, history), rule.Vanished)
}
