package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/clause"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// summaryOf returns the lines of the summary for a single run.
func summaryOf(r *record.Record) []string {
	failures := slices.DeleteFunc(Judge(r), func(v record.Verdict) bool { return v.Outcome != record.Failed })
	var summary clause.Summary
	summary.Add("s", Answers(r, failures))
	return summary.Lines()
}

func TestRunAnswersEachClause(t *testing.T) {
	// The fault begins at 20 s, and the view lacks the next update until the given time.
	recovers := func(when float64) event {
		return all(steady("alpha", 1, 19, 0.1), blackhole("alpha", 20, 45), seen("alpha", 20.5, when-20.5, "t", "20"))
	}
	keepsStalling := func(r *record.Record) {
		for when := 21.0; when < 45; when += 4 {
			seen("alpha", when, 3, "b", record.Stamp(at(when)))(r)
		}
	}
	noView := func(r *record.Record) { r.Kinds = nil }
	busy := func(r *record.Record) {
		log := r.Deliveries["alpha"]
		log.Updates = append(log.Updates, delivery.Update{Source: delivery.Event, Key: "/k", At: at(50)})
	}
	const untested = ": not tested, since no run could compare a recovery with it"

	for name, c := range map[string]struct {
		history *record.Record
		want    []string
	}{
		"the derived bound": {run(recovers(23)), []string{"failover within the derived bound of 4s: held in 1 run, worst 3.0s (s)"}},
		"no fault":          {run(within(5)), []string{"failover within 5s" + untested}},
		"a late recovery":   {run(recovers(26), within(5)), []string{"failover within 5s: BROKEN in 1 of 1 run, worst 6.0s (s)"}},
		"no recovery": {
			run(recovers(46), within(5)), []string{"failover within 5s: BROKEN in 1 of 1 run, worst 25.0s or more (s)"},
		},
		"a stale view without a fault": {
			run(seen("alpha", 20, 7, "t", "1"), within(5)), []string{"failover within 5s: BROKEN in 1 of 1 run, worst 7.0s (s)"},
		},
		"stalls that the limit allows": {
			run(steady("alpha", 1, 19, 0.1), blackhole("alpha", 20, 49), keepsStalling, within(5)),
			[]string{"failover within 5s: held in 1 run, worst 3.0s (s)"},
		},
		"a limit for one fault": {
			run(recovers(26), within(5), limitFor("Blackhole", 8)), []string{
				"failover within 5s" + untested,
				"failover within 8s after Blackhole: held in 1 run, worst 6.0s (s)",
			},
		},
		"a key":                 {run(noView, lostKey(23), within(5)), []string{"key back within 5s: held in 1 run, worst 3.0s (s)"}},
		"a key without a limit": {run(noView, lostKey(23)), nil},
		"a takeover": {
			lockRun(noView, cutOffLeader(25.1), within(3)),
			[]string{"takeover within 3s: BROKEN in 1 of 1 run, worst 5.1s (s); the lease's TTL is 6s"},
		},
		"an idle timeout that has fired": {
			quietRun(noView, progressDropped, keepsBusyWatch(30)),
			[]string{"idle timeout of 10s: fired after 10.0s of silence; false alarms not tested"},
		},
		"a quiet cluster": {
			quietRun(noView, clientWatch("/k", 0, 100)),
			[]string{"idle timeout of 10s: not seen to fire; no false alarm in 70 quiet seconds"},
		},
		"a watch that was never quiet": {
			quietRun(noView, clientWatch("/k", 0, 100), busy),
			[]string{"idle timeout of 10s: not seen to fire; false alarms not tested"},
		},
		"a fault that ends before the limit and the recovery": {
			run(recovers(45.2), steady("alpha", 46, 49, 0.1), within(40)), []string{"failover within 40s" + untested},
		},
		"a key that is still missing, after one that has returned": {
			run(noView, lostKey(23), missing("alpha", 30, "/k"), within(300)), []string{"key back within 5m0s" + untested},
		},
		"a false alarm": {
			quietRun(noView, keepsBusyWatch(30)), []string{"idle timeout of 10s: BROKEN in 1 run: it fired on a healthy cluster (s)"},
		},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, summaryOf(c.history)) })
	}
}
