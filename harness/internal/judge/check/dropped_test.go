package check

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// brokenRules runs the check o and returns a name for each failure: the verdict's Finding if that is set, and otherwise its Rule.
func brokenRules(o Check, r *record.Record) (names []string) {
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
		"passes if the view drops an entry for 1 s": {run(dropped(20, 21)), nil, 1},
		"fails if the view drops an entry for 20 s": {run(dropped(20, 40)), []string{rule.StayedAway}, 20},
		"passes if the view drops an entry for 7 s within a fault's failover bound of 8 s": {
			run(dropped(20, 27), hang("alpha", 20, 30)), nil, 7,
		},
		"passes if etcd deletes the entry 1 s after the view dropped it": {
			run(seen("alpha", 1, 0.1, "b", "up"), show("alpha", 20, "b", ""), commit("alpha", 21, "b", "")), nil, 1,
		},
		"breaks two rules if the view also lacks an update from before it dropped the entry": {
			run(dropped(20, 40), seen("alpha", 19, 21, "t", "1")), []string{rule.StaleView, rule.StayedAway}, 21,
		},
		"breaks two rules if the view also shows an update late while it lacks the entry": {
			run(dropped(20, 40), seen("alpha", 25, 5, "t", "1")), []string{rule.StaleView, rule.StayedAway}, 20,
		},
	} {
		require.Equal(t, c.want, brokenRules(Freshness{}, c.history), name)
		require.Equal(t, at(c.age), c.history.MaxStaleness(), name)
	}
}

// The view is emptied at 20 s and refilled at 20.1 s. etcd has just deleted b2, so the empty view looks as if it showed that deletion, and
// the return of b2 could be mistaken for a rollback.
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
