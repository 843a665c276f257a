package check

import (
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/record"
)

// traffic adds the dials, created watches and reads that the manager sent in one second of the run.
func traffic(cluster string, second, dials, watches, reads int) event {
	return func(r *record.Record) {
		r.Traffic = append(r.Traffic, delivery.Traffic{
			Cluster: cluster, Second: second, Method: "Range", Dials: dials, Watches: watches, Requests: reads,
		})
	}
}

// ready sets the time at which the manager had finished starting.
func ready(when float64) event {
	return func(r *record.Record) { r.ManagerReady = at(when) }
}

// retarget gives the manager new endpoints or certificates for a cluster at the given time.
func retarget(cluster string, seconds float64) event {
	return func(r *record.Record) {
		r.TargetChanges = append(r.TargetChanges, record.TargetChange{Cluster: cluster, At: at(seconds)})
	}
}

// These histories have one key and one watch stream. Without a fault, the budget per second is 9 dials, 6 watches and 24 requests. During a
// fault, it is 18 dials, 18 watches and 152 requests.
func TestTrafficStaysWithinItsBudget(t *testing.T) {
	calm := `, while nothing was wrong, `
	revokes := func(r *record.Record) { r.Traffic[0].Method = "LeaseRevoke" }
	retried := logged(func(l *delivery.Log) { l.Retries = []delivery.Retry{{At: at(20.5), Method: "Range"}} })
	checkHistories(t, Gentleness{}, []verdictCase{
		{
			name:    "passes if the one request over the budget is a retry made by clientv3",
			history: run(traffic("alpha", 20, 0, 0, 25), retried), want: record.Passed,
		},
		{
			name:    "fails if a request is still over the budget after a retry by clientv3 is subtracted",
			history: run(traffic("alpha", 20, 0, 0, 26), retried),
			want:    record.Failed, evidence: []string{`^alpha: 25 requests from 20s to 21s \(25 calls of Range\)`},
		},
		{
			name: "is skipped if the manager sent no traffic", history: run(), want: record.Skipped,
			evidence: []string{`^no traffic from the manager was seen$`},
		},
		{
			name: "passes at exactly the budget without a fault", history: run(traffic("alpha", 20, 9, 6, 24)), want: record.Passed,
			evidence: []string{`^at most 9 of 9 dials allowed in 1s \(alpha\)$`},
		},
		{
			name:    "fails at one dial over the budget without a fault",
			history: run(traffic("alpha", 20, 10, 0, 0)),
			want:    record.Failed,
			evidence: []string{
				`^alpha: 10 dials from 20s to 21s` + calm +
					`1 more than allowed in 1s; per second from 15s: 0 0 0 0 0 10; at 20\.000s alpha/m1 led`,
			},
		},
		{
			name:     "fails at one request over the budget and names the most frequent method",
			history:  run(traffic("alpha", 20, 0, 0, 5), revokes, traffic("alpha", 20, 0, 0, 20)),
			want:     record.Failed,
			evidence: []string{`^alpha: 25 requests from 20s to 21s \(20 calls of Range\)` + calm + `1 more than allowed`},
		},
		{
			name: "fails at one watch over the budget without a fault", history: run(traffic("alpha", 20, 0, 7, 0)),
			want: record.Failed, evidence: []string{`^alpha: 7 created watches from 20s to 21s` + calm + `1 more than allowed`},
		},
		{
			name:    "passes at exactly the higher budget during a fault",
			history: run(hang("alpha", 20.5, 40), traffic("alpha", 20, 18, 18, 152), traffic("alpha", 39, 18, 18, 152)),
			want:    record.Passed,
		},
		{
			name:    "fails at one dial over the budget during a fault",
			history: run(hang("alpha", 20, 40), traffic("alpha", 30, 19, 0, 0)),
			want:    record.Failed, evidence: []string{`19 dials from 30s to 31s, during a fault or a recovery, 1 more than allowed`},
		},
		{
			name:    "fails at one request over the budget during a fault",
			history: run(hang("alpha", 20, 40), traffic("alpha", 30, 0, 0, 153)),
			want:    record.Failed, evidence: []string{`153 requests .*, 1 more than allowed`},
		},
		{
			name: "fails at one watch over the budget during a fault", history: run(hang("alpha", 20, 40), traffic("alpha", 30, 0, 19, 0)),
			want: record.Failed, evidence: []string{`19 created watches .*, 1 more than allowed`},
		},
		{
			name:    "allows the higher budget until the failover window after a fault ends",
			history: run(blackhole("alpha", 20, 30.5), traffic("alpha", 34, 18, 0, 152)),
			want:    record.Passed,
		},
		{
			name:    "fails over the normal budget once the failover window after a fault has ended",
			history: run(blackhole("alpha", 20, 30), traffic("alpha", 34, 10, 0, 0)),
			want:    record.Failed, evidence: []string{`while nothing was wrong`},
		},
		{
			name:    "fails over the normal budget in the second before a fault",
			history: run(hang("alpha", 21, 40), traffic("alpha", 20, 10, 0, 0)),
			want:    record.Failed, evidence: []string{`while nothing was wrong`},
		},
		{
			name:    "fails over the normal budget while only another cluster has a fault",
			history: run(hang("beta", 20, 40), traffic("alpha", 30, 10, 0, 0)),
			want:    record.Failed, evidence: []string{`while nothing was wrong`},
		},
		{
			name:    "allows twice the budget while the manager switches to new endpoints",
			history: run(retarget("alpha", 14), traffic("alpha", 20, 18, 12, 48)), want: record.Passed,
		},
		{
			name:    "fails over the normal budget once the time to switch to new endpoints has passed",
			history: run(retarget("alpha", 13), traffic("alpha", 20, 10, 0, 0)),
			want:    record.Failed, evidence: []string{`, 1 more than allowed`},
		},
		{
			name:    "fails over the normal budget if only another cluster got new endpoints",
			history: run(retarget("beta", 19), traffic("alpha", 20, 10, 0, 0)),
			want:    record.Failed, evidence: []string{`, 1 more than allowed`},
		},
		{name: "allows the higher budget during the startup time", history: run(traffic("alpha", 6, 18, 0, 152)), want: record.Passed},
		{
			name:    "fails over the normal budget after the startup time",
			history: run(traffic("alpha", 7, 10, 0, 0)), want: record.Failed, evidence: []string{`while nothing was wrong`},
		},
		{
			name:    "allows the higher budget until a slow manager is ready",
			history: run(ready(9.5), traffic("alpha", 9, 18, 0, 152)), want: record.Passed,
		},
		{
			name:    "fails over the normal budget once a slow manager is ready",
			history: run(ready(9.5), traffic("alpha", 10, 10, 0, 0)), want: record.Failed, evidence: []string{`while nothing was wrong`},
		},
		{
			name:    "ignores traffic from before the manager had the cluster",
			history: run(tenures("alpha", 10, never), traffic("alpha", 9, 99, 99, 99), traffic("alpha", 20, 1, 0, 0)), want: record.Passed,
		},
		{
			name:    "ignores traffic after Close was called",
			history: run(traffic("alpha", 50, 99, 99, 99), traffic("alpha", 20, 1, 0, 0)), want: record.Passed,
		},
		{
			name:    "fails over the budget in the last second before Close",
			history: run(traffic("alpha", 49, 99, 0, 0)), want: record.Failed, evidence: []string{`99 dials from 49s to 50s`},
		},
		{
			name:    "passes if each of two clusters gets 4 dials in the same second",
			history: run(traffic("alpha", 20, 4, 0, 0), traffic("beta", 20, 4, 0, 0)),
			want:    record.Passed,
		},
		{
			name:    "allows twice as many watches if the manager watches two keys",
			history: run(watch("alpha", "/a", 0, 50, 50), watch("alpha", "/b", 0, 50, 50), traffic("alpha", 20, 0, 12, 0)),
			want:    record.Passed,
		},
		{
			name:    "fails over the watch budget if the two watched keys are in another cluster",
			history: run(watch("beta", "/a", 0, 50, 50), watch("beta", "/b", 0, 50, 50), traffic("alpha", 20, 0, 12, 0)),
			want:    record.Failed, evidence: []string{`12 created watches .*, 6 more than allowed`},
		},
		{
			name:    "allows twice as many watches if the manager declares two watch streams",
			history: run(func(r *record.Record) { r.Streams = 2 }, traffic("alpha", 20, 0, 12, 0)),
			want:    record.Passed,
		},
		{
			name: "allows four times as many watches if the manager watched two keys and one of them twice",
			history: run(watch("alpha", "/a", 0, 50, 50), watch("alpha", "/a", 0, 50, 50), watch("alpha", "/b", 0, 50, 50),
				traffic("alpha", 20, 0, 24, 0)),
			want: record.Passed,
		},
		{
			name:    "allows twice as many watches if the manager declares two prefixes",
			history: run(func(r *record.Record) { r.Prefixes = 2 }, traffic("alpha", 20, 0, 12, 0)),
			want:    record.Passed,
		},
		{
			name: "fails for a busy loop and lists the created watches of each second",
			history: run(watch("alpha", "/a", 0, 50, 50), traffic("alpha", 19, 0, 1, 0), traffic("alpha", 21, 0, 300, 0),
				traffic("alpha", 22, 0, 400, 0), traffic("alpha", 23, 0, 200, 0),
				traffic("beta", 21, 0, 10, 0)),
			want: record.Failed,
			evidence: []string{`^alpha: 400 created watches from 22s to 23s` + calm +
				`394 more than allowed in 1s; per second from 17s: 0 0 1 0 300 400 200; .*; this is the worst of 2 ` +
				`violations, the first was at 21\.000s$`},
		},
	})
}

// A backoff cap of 2.5 s makes the check count traffic in windows of 3 s. Without a fault, each window may contain 9 dials.
func TestTrafficWindowFollowsBackoffCap(t *testing.T) {
	long := func(r *record.Record) { r.Timing.BackoffCap = 2500 * time.Millisecond }
	synced := func(r *record.Record) { r.Timing.Sync = 30 * time.Second }
	checkHistories(t, Gentleness{}, []verdictCase{
		{
			name: "passes if no window of 3 s has more than 9 dials",
			history: run(long, traffic("alpha", 20, 3, 0, 0), traffic("alpha", 21, 3, 0, 0), traffic("alpha", 22, 3, 0, 0),
				traffic("alpha", 23, 3, 0, 0)), want: record.Passed,
		},
		{
			name:    "fails with 10 dials in a window of 3 s",
			history: run(long, traffic("alpha", 20, 3, 0, 0), traffic("alpha", 21, 3, 0, 0), traffic("alpha", 22, 4, 0, 0)),
			want:    record.Failed,
			evidence: []string{`^alpha: 10 dials from 20s to 23s, while nothing was wrong, 1 more than allowed in 3s; per ` +
				`second from 15s: 0 0 0 0 0 3 3 4;`},
		},
		{
			name: "fails with 10 dials in a window of 3 s long after a member restarted",
			history: run(long, synced, fault("alpha", "Restart", 5, 6, record.FailoverBound{}), traffic("alpha", 20, 3, 0, 0),
				traffic("alpha", 21, 3, 0, 0), traffic("alpha", 22, 4, 0, 0)),
			want: record.Failed, evidence: []string{`10 dials from 20s to 23s, while nothing was wrong, 1 more than allowed`},
		},
		{
			name: "allows more dials if two separate faults in one window each reset the backoff",
			history: run(long, blackhole("alpha", 20, 20.5), blackhole("alpha", 22, 40), traffic("alpha", 20, 20, 0, 0),
				traffic("alpha", 22, 19, 0, 0)),
			want: record.Passed,
		},
		{
			name: "fails at one dial over the raised budget for two separate faults in one window",
			history: run(long, blackhole("alpha", 20, 20.5), blackhole("alpha", 22, 40), traffic("alpha", 20, 20, 0, 0),
				traffic("alpha", 22, 20, 0, 0)),
			want:     record.Failed,
			evidence: []string{`^alpha: 40 dials from 20s to 23s, during a fault or a recovery, 1 more than allowed in 3s`},
		},
		{
			name: "does not raise the budget for a second fault that overlaps the first",
			history: run(long, blackhole("alpha", 20, 40), blackhole("alpha", 21, 40), traffic("alpha", 20, 20, 0, 0),
				traffic("alpha", 22, 19, 0, 0)),
			want: record.Failed, evidence: []string{`39 dials from 20s to 23s, .*, 15 more than allowed in 3s`},
		},
	})
}

// connection adds a connection of the manager to m1 of a cluster. waits are pairs of a start and an end of a period in which the manager
// waited for a response on the connection.
func connection(cluster string, opened, closed float64, waits ...float64) event {
	return func(r *record.Record) {
		c := delivery.Connection{Cluster: cluster, Member: "m1", Opened: at(opened), Closed: at(closed), Since: -1}
		for i := 0; i < len(waits); i += 2 {
			c.Waits = append(c.Waits, disruption.Span{From: at(waits[i]), To: at(waits[i+1])})
		}
		r.Connections = append(r.Connections, c)
	}
}

// silenceM1 makes the most recently added fault drop all traffic between the manager and m1, without closing the connections.
func silenceM1(r *record.Record) {
	withEffect(record.Unreachable|record.Silent, "m1")(r)
}

// In these histories, the manager must close a connection within 10 s after a fault has made the connection silent.
func TestDeadConnectionsMustBeClosed(t *testing.T) {
	seen := traffic("alpha", 20, 1, 0, 0)
	waiting := func(since float64) event {
		return func(r *record.Record) { r.Connections[len(r.Connections)-1].Since = at(since) }
	}
	checkHistories(t, Gentleness{}, []verdictCase{
		{
			name:    "passes if the connection is closed 10 s after the fault silenced it",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 30, 15, 30)),
			want:    record.Passed,
		},
		{
			name:    "fails if the connection is closed 11 s after the fault silenced it",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 31, 15, 31)),
			want:    record.Failed,
			evidence: []string{
				`^alpha: the connection to alpha/m1, opened at 1\.000s, stayed open although it was silent from 20\.000s to ` +
					`31\.000s; 10s allowed; at 30\.000s .*Blackhole\(alpha/m1\) in force`,
			},
		},
		{
			name: "passes if the connection is closed after 15 s and the user limit is 16 s",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 35, 15, 35), func(r *record.Record) {
				r.Faults[0].Bound = record.FailoverBound{Name: record.UserLimit, Recovery: 16 * time.Second}
			}),
			want: record.Passed,
		},
		{
			name:    "passes if the manager waited on the dead connection for only 10 s of a longer fault",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 40, 29, 39)), want: record.Passed,
		},
		{
			name: "fails if the dead connection is never closed",
			history: run(seen, blackhole("alpha", 20, never), silenceM1, connection("alpha", 1, never),
				waiting(21)),
			want: record.Failed, evidence: []string{`from 21\.000s to 50\.000s`},
		},
		{
			name:    "passes if the fault is healed after 10 s and the connection stays open",
			history: run(seen, blackhole("alpha", 20, 30), silenceM1, connection("alpha", 1, 45, 15, 45)),
			want:    record.Passed,
		},
		{
			name:    "passes if the manager is closed 9 s after the fault began",
			history: run(seen, blackhole("alpha", 41, never), silenceM1, connection("alpha", 1, 55, 40, 55)), want: record.Passed,
		},
		{
			name:    "passes if the connection is silent without a fault",
			history: run(seen, connection("alpha", 1, 45, 15, 45)), want: record.Passed,
		},
		{
			name:    "passes if the connection is silent while only another cluster has a fault",
			history: run(seen, blackhole("beta", 20, 40), silenceM1, connection("alpha", 1, 45, 15, 45)),
			want:    record.Passed,
		},
		{
			name:    "passes if the fault silences only the watches of the member",
			history: run(seen, blackhole("alpha", 20, 40), withEffect(record.Silent, "m1"), connection("alpha", 1, 45, 15, 45)),
			want:    record.Passed,
		},
		{
			name:    "passes if the fault only makes the member refuse connections",
			history: run(seen, blackhole("alpha", 20, 40), withEffect(record.Unreachable, "m1"), connection("alpha", 1, 45, 15, 45)),
			want:    record.Passed,
		},
		{
			name: "passes if the silent connection leads to a member without a fault",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 45, 15, 45),
				func(r *record.Record) { r.Connections[0].Member = "m2" }),
			want: record.Passed,
		},
		{
			name:    "fails and counts the silence only from when the cluster was added back",
			history: run(seen, tenures("alpha", 0, 5, 22, never), blackhole("alpha", 4, 40), silenceM1, connection("alpha", 1, 40, 3, 40)),
			want:    record.Failed,
			evidence: []string{`opened at 1\.000s, stayed open although it was silent from 22\.000s to 40\.000s; ` +
				`10s allowed; at 32\.000s [^;]*$`},
		},
	})
}

func TestTooManyPingsFails(t *testing.T) {
	pinged := func(cluster string, when float64) event {
		return all(connection(cluster, 1, when), func(r *record.Record) {
			r.Connections[len(r.Connections)-1].TooManyPings = []time.Duration{at(when)}
		})
	}
	checkHistories(t, Gentleness{}, []verdictCase{
		{
			name:    "fails if etcd closes a connection with too_many_pings",
			history: run(traffic("alpha", 20, 1, 0, 0), pinged("alpha", 31), pinged("beta", 30)),
			want:    record.Failed,
			evidence: []string{
				`^beta: beta/m1 closed the connection opened at 1\.000s with GOAWAY too_many_pings: the client pings it more often than ` +
					`etcd accepts; at 30\.000s .*; this is the first of 2 violations$`,
			},
		},
		{
			name:    "passes if too_many_pings arrives only after the manager was closed",
			history: run(traffic("alpha", 20, 1, 0, 0), pinged("alpha", 51)), want: record.Passed,
		},
	})
}

// slowApply adds a fault on m1 during which the control client's reads take lag seconds.
func slowApply(cluster string, from, to, lag float64) event {
	return all(fault(cluster, "SlowApply", from, to, record.FailoverBound{}), controlReads(cluster, from, to, lag))
}

// moveWatch makes the manager close its watch on m2 at the given time, and open a watch of the same key on m3.
func moveWatch(cluster string, when float64) event {
	return all(watch(cluster, "/a", 0, when, when), watch(cluster, "/a", when, 50, 50), on("m3"))
}

func TestLeavingSlowMemberFails(t *testing.T) {
	elected := func(when float64) event {
		return func(r *record.Record) {
			r.Leaders = append(r.Leaders, record.Leader{At: at(when), Cluster: "alpha", Member: "m2", Term: 3})
		}
	}
	rests := func(from, to float64) event {
		return func(r *record.Record) {
			r.LoadPauses = append(r.LoadPauses, record.LoadPause{Cluster: "alpha", From: at(from), To: at(to)})
		}
	}
	const toleratedDelay = 0.999 // just below the request timeout
	seen, slow := traffic("alpha", 20, 1, 1, 1), slowApply("alpha", 20, 40, toleratedDelay)
	needless := []string{`^alpha: the watch of /a moved to alpha/m3 at 30\.000s needlessly: the member that it left was ` +
		`at worst a little slow; at 30\.000s`}
	checkHistories(t, Gentleness{}, []verdictCase{
		{
			name:    "fails if the watch leaves a member that is only a little slow",
			history: run(seen, slow, moveWatch("alpha", 30)), want: record.Failed, evidence: needless,
		},
		{
			name:    "passes if the watch moves without a fault and the view reports no problem",
			history: run(seen, moveWatch("alpha", 30)), want: record.Passed,
		},
		{
			name:    "fails if the watch leaves a healthy member just after the view reported being out of date",
			history: run(seen, health("alpha", 29.9, record.SaysOutOfDate), moveWatch("alpha", 30)), want: record.Failed,
			evidence: needless,
		},
		{
			name: "passes if the view reported being out of date more than 2 s before the watch moved",
			history: run(seen, health("alpha", 27.9, record.SaysOutOfDate),
				health("alpha", 28, record.SaysUpToDate), moveWatch("alpha", 30)), want: record.Passed,
		},
		{
			name: "fails twice if the view reports being out of date before two needless moves",
			history: run(seen, slow, health("alpha", 14.9, record.SaysOutOfDate), moveWatch("alpha", 15),
				health("alpha", 29.9, record.SaysOutOfDate), moveWatch("alpha", 30)),
			want:     record.Failed,
			evidence: []string{`moved to alpha/m3 at 15\.000s needlessly: .*; this is the first of 2 violations$`},
		},
		{
			name:    "passes if the manager also moves its watch when there is no fault",
			history: run(seen, slow, moveWatch("alpha", 30), moveWatch("alpha", 15)), want: record.Passed,
		},
		{
			name:    "passes if the manager also moves its watch on another cluster that has no fault",
			history: run(seen, slow, moveWatch("alpha", 30), moveWatch("beta", 15)),
			want:    record.Passed,
		},
		{
			name:    "passes if the member's responses take the whole request timeout",
			history: run(seen, slowApply("alpha", 20, 40, toleratedDelay+0.001), moveWatch("alpha", 30)),
			want:    record.Passed,
		},
		{
			name:     "fails if two overlapping faults each make the member only a little slow",
			history:  run(seen, slow, slowApply("alpha", 29, 31, toleratedDelay), moveWatch("alpha", 30)),
			want:     record.Failed,
			evidence: needless,
		},
		{
			name:     "fails if the members of two clusters are only a little slow",
			history:  run(seen, slow, slowApply("beta", 29, 31, toleratedDelay), moveWatch("alpha", 30)),
			want:     record.Failed,
			evidence: needless,
		},
		{
			name: "passes if a disk also hangs when the watch moves",
			history: run(seen, slow, hang("alpha", 29, 31), controlReads("alpha", 29, 31, -1),
				moveWatch("alpha", 30)),
			want: record.Passed,
		},
		{
			name:    "passes if the watch moves just after a leader change",
			history: run(seen, slow, elected(29.5), moveWatch("alpha", 30)), want: record.Passed,
		},
		{
			name:    "fails if the watch leaves a slightly slow member just after a load pause",
			history: run(seen, slow, rests(10, 29), moveWatch("alpha", 30)), want: record.Failed, evidence: needless,
		},
		{
			name:    "passes if the watch moves just after the manager got new endpoints",
			history: run(seen, slow, retarget("alpha", 29), moveWatch("alpha", 30)), want: record.Passed,
		},
		{
			name:    "passes if the watch is reopened on the same member",
			history: run(seen, slow, watch("alpha", "/a", 0, 30, 30), watch("alpha", "/a", 30, 50, 50)), want: record.Passed,
		},
		{
			name:    "passes if the manager keeps its watch and opens a second one on another member",
			history: run(seen, slow, watch("alpha", "/a", 0, 50, 50), watch("alpha", "/a", 30, 40, 40), on("m3")), want: record.Passed,
		},
		{
			name:    "passes if the new watch on another member is for a different key",
			history: run(seen, slow, watch("alpha", "/a", 0, 30, 30), watch("alpha", "/b", 30, 40, 40), on("m3")), want: record.Passed,
		},
	})
}

// A manager may reopen its watch after each update, so each revision that etcd commits adds one watch to the budget.
func TestUpdatesRaiseWatchBudget(t *testing.T) {
	updates := func(n int) event {
		return func(r *record.Record) {
			for i := range n {
				// Each transaction makes two commits, which share a revision.
				r.Commits = append(r.Commits, record.Commit{Cluster: "alpha", At: at(20.5), Begun: at(20.5), Revision: int64(2 + i/2)})
			}
		}
	}
	checkHistories(t, Gentleness{}, []verdictCase{
		{
			name:    "passes with one watch for each of 10 transactions and 3 for the manager's timers",
			history: run(updates(20), traffic("alpha", 20, 0, 13, 0)), want: record.Passed,
		},
		{
			name: "fails with 14 watches in a second with 10 transactions", history: run(updates(20), traffic("alpha", 20, 0, 14, 0)),
			want: record.Failed, evidence: []string{`14 created watches .*, 1 more than allowed`},
		},
		{
			name: "fails over the normal budget 2 s after the transactions", history: run(updates(20), traffic("alpha", 22, 0, 7, 0)),
			want: record.Failed, evidence: []string{`7 created watches .*, 1 more than allowed`},
		},
	})
}
