package oracle

import (
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// traffic is traffic in one second of the run: dials, created watches and reads.
func traffic(cluster string, second, dials, watches, reads int) event {
	return func(r *record.Record) {
		r.Traffic = append(r.Traffic, record.Traffic{
			Cluster: cluster, Second: second, Method: "Range", Dials: dials, Watches: watches, Requests: reads,
		})
	}
}

// ready says when the manager was ready.
func ready(when float64) event {
	return func(r *record.Record) { r.ManagerReady = at(when) }
}

// retarget gives the manager another target for a cluster.
func retarget(cluster string, seconds float64) event {
	return func(r *record.Record) {
		r.TargetChanges = append(r.TargetChanges, record.TargetChange{Cluster: cluster, At: at(seconds)})
	}
}

// The budgets per second in these histories, with one key and one stream, when calm and under a fault: 9 and 18 dials, 6 and 18 watches, 24
// and 152 requests.
func TestTrafficStaysWithinItsBudget(t *testing.T) {
	calm := `, while nothing was wrong, `
	revokes := func(r *record.Record) { r.Traffic[0].Method = "LeaseRevoke" }
	retried := logged(func(l *delivery.Log) { l.Retries = []delivery.Retry{{At: at(20.5), Method: "Range"}} })
	checkHistories(t, Gentleness{}, []verdictCase{
		{name: "the request too many is a retry of clientv3", history: run(traffic("alpha", 20, 0, 0, 25), retried), want: record.Passed},
		{
			name: "a request too many beside a retry of clientv3", history: run(traffic("alpha", 20, 0, 0, 26), retried),
			evidence: []string{`^alpha: 25 requests from 20s to 21s \(25 calls of Range\)`},
		},
		{
			name: "nothing was seen", history: run(), want: record.NotAsked,
			evidence: []string{`^no traffic from the manager was seen$`},
		},
		{
			name: "as much as is allowed in calm", history: run(traffic("alpha", 20, 9, 6, 24)), want: record.Passed,
			evidence: []string{`^at most 9 of 9 dials allowed in 1s \(alpha\)$`},
		},
		{
			name:    "a dial too many in calm",
			history: run(traffic("alpha", 20, 10, 0, 0)),
			evidence: []string{
				`^alpha: 10 dials from 20s to 21s` + calm +
					`1 more than allowed in 1s; per second from 15s: 0 0 0 0 0 10; at 20\.000s alpha/m1 led`,
			},
		},
		{
			name:     "a request too many in calm, mostly reads",
			history:  run(traffic("alpha", 20, 0, 0, 5), revokes, traffic("alpha", 20, 0, 0, 20)),
			evidence: []string{`^alpha: 25 requests from 20s to 21s \(20 calls of Range\)` + calm + `1 more than allowed`},
		},
		{
			name: "a watch too many", history: run(traffic("alpha", 20, 0, 7, 0)),
			evidence: []string{`^alpha: 7 created watches from 20s to 21s` + calm + `1 more than allowed`},
		},
		{
			name:    "as much as is allowed while a fault is in force",
			history: run(hang("alpha", 20.5, 40), traffic("alpha", 20, 18, 18, 152), traffic("alpha", 39, 18, 18, 152)),
			want:    record.Passed,
		},
		{
			name:     "a dial too many while a fault is in force",
			history:  run(hang("alpha", 20, 40), traffic("alpha", 30, 19, 0, 0)),
			evidence: []string{`19 dials from 30s to 31s, during a fault or a recovery, 1 more than allowed`},
		},
		{
			name: "a request too many while a fault is in force", history: run(hang("alpha", 20, 40), traffic("alpha", 30, 0, 0, 153)),
			evidence: []string{`153 requests .*, 1 more than allowed`},
		},
		{
			name: "a watch too many while a fault is in force", history: run(hang("alpha", 20, 40), traffic("alpha", 30, 0, 19, 0)),
			evidence: []string{`19 created watches .*, 1 more than allowed`},
		},
		{
			name: "until the recovery may be over", history: run(blackhole("alpha", 20, 30.5), traffic("alpha", 34, 18, 0, 152)),
			want: record.Passed,
		},
		{
			name: "once it is over", history: run(blackhole("alpha", 20, 30), traffic("alpha", 34, 10, 0, 0)),
			evidence: []string{`while nothing was wrong`},
		},
		{
			name: "before the fault", history: run(hang("alpha", 21, 40), traffic("alpha", 20, 10, 0, 0)),
			evidence: []string{`while nothing was wrong`},
		},
		{
			name: "another cluster's fault is no excuse", history: run(hang("beta", 20, 40), traffic("alpha", 30, 10, 0, 0)),
			evidence: []string{`while nothing was wrong`},
		},
		{
			name:    "twice as much while the client of another target takes over",
			history: run(retarget("alpha", 14), traffic("alpha", 20, 18, 12, 48)), want: record.Passed,
		},
		{
			name: "once it must have taken over", history: run(retarget("alpha", 13), traffic("alpha", 20, 10, 0, 0)),
			evidence: []string{`, 1 more than allowed`},
		},
		{
			name: "another cluster's target is no excuse", history: run(retarget("beta", 19), traffic("alpha", 20, 10, 0, 0)),
			evidence: []string{`, 1 more than allowed`},
		},
		{name: "at the start", history: run(traffic("alpha", 6, 18, 0, 152)), want: record.Passed},
		{name: "after the start", history: run(traffic("alpha", 7, 10, 0, 0)), evidence: []string{`while nothing was wrong`}},
		{name: "until it is ready", history: run(ready(9.5), traffic("alpha", 9, 18, 0, 152)), want: record.Passed},
		{name: "once it is ready", history: run(ready(9.5), traffic("alpha", 10, 10, 0, 0)), evidence: []string{`while nothing was wrong`}},
		{
			name:    "before the manager had the cluster",
			history: run(tenures("alpha", 10, never), traffic("alpha", 9, 99, 99, 99), traffic("alpha", 20, 1, 0, 0)), want: record.Passed,
		},
		{name: "after it was closed", history: run(traffic("alpha", 50, 99, 99, 99), traffic("alpha", 20, 1, 0, 0)), want: record.Passed},
		{name: "just before it was closed", history: run(traffic("alpha", 49, 99, 0, 0)), evidence: []string{`99 dials from 49s to 50s`}},
		{
			name: "another cluster's traffic does not add up", history: run(traffic("alpha", 20, 4, 0, 0), traffic("beta", 20, 4, 0, 0)),
			want: record.Passed,
		},
		{
			name:    "a watch for each key that is followed",
			history: run(watch("alpha", "/a", 0, 50, 50), watch("alpha", "/b", 0, 50, 50), traffic("alpha", 20, 0, 12, 0)),
			want:    record.Passed,
		},
		{
			name:     "the watches of another cluster do not count",
			history:  run(watch("beta", "/a", 0, 50, 50), watch("beta", "/b", 0, 50, 50), traffic("alpha", 20, 0, 12, 0)),
			evidence: []string{`12 created watches .*, 6 more than allowed`},
		},
		{
			name:    "a watch for each stream that is kept",
			history: run(func(r *record.Record) { r.Streams = 2 }, traffic("alpha", 20, 0, 12, 0)),
			want:    record.Passed,
		},
		{
			name: "a watch for each of two that it had of the key before the first fault",
			history: run(watch("alpha", "/a", 0, 50, 50), watch("alpha", "/a", 0, 50, 50), watch("alpha", "/b", 0, 50, 50),
				traffic("alpha", 20, 0, 24, 0)),
			want: record.Passed,
		},
		{
			name: "a watch for each prefix", history: run(func(r *record.Record) { r.Prefixes = 2 }, traffic("alpha", 20, 0, 12, 0)),
			want: record.Passed,
		},
		{
			name: "evidence describes a loop and its count",
			history: run(watch("alpha", "/a", 0, 50, 50), traffic("alpha", 19, 0, 1, 0), traffic("alpha", 21, 0, 300, 0),
				traffic("alpha", 22, 0, 400, 0), traffic("alpha", 23, 0, 200, 0),
				traffic("beta", 21, 0, 10, 0)),
			evidence: []string{`^alpha: 400 created watches from 22s to 23s` + calm +
				`394 more than allowed in 1s; per second from 17s: 0 0 1 0 300 400 200; .*; this is the worst of 2 ` +
				`violations, the first was at 21\.000s$`},
		},
	})
}

// With a backoff cap of three seconds, 9 dials may fall into three seconds of calm.
func TestTrafficWindowFollowsBackoffCap(t *testing.T) {
	long := func(r *record.Record) { r.Timing.BackoffCap = 2500 * time.Millisecond }
	synced := func(r *record.Record) { r.Timing.Sync = 30 * time.Second }
	checkHistories(t, Gentleness{}, []verdictCase{
		{name: "spread", history: run(long, traffic("alpha", 20, 3, 0, 0), traffic("alpha", 21, 3, 0, 0), traffic("alpha", 22, 3, 0, 0),
			traffic("alpha", 23, 3, 0, 0)), want: record.Passed},
		{
			name:    "too much in three seconds",
			history: run(long, traffic("alpha", 20, 3, 0, 0), traffic("alpha", 21, 3, 0, 0), traffic("alpha", 22, 4, 0, 0)),
			evidence: []string{`^alpha: 10 dials from 20s to 23s, while nothing was wrong, 1 more than allowed in 3s; per ` +
				`second from 15s: 0 0 0 0 0 3 3 4;`},
		},
		{
			name: "a dial too many after a restart",
			history: run(long, synced, fault("alpha", "Restart", 5, 6, record.Allowance{}), traffic("alpha", 20, 3, 0, 0),
				traffic("alpha", 21, 3, 0, 0), traffic("alpha", 22, 4, 0, 0)),
			evidence: []string{`10 dials from 20s to 23s, while nothing was wrong, 1 more than allowed`},
		},
		{
			name: "short pauses after each of two faults",
			history: run(long, blackhole("alpha", 20, 20.5), blackhole("alpha", 22, 40), traffic("alpha", 20, 20, 0, 0),
				traffic("alpha", 22, 19, 0, 0)),
			want: record.Passed,
		},
		{
			name: "a dial too many after two faults",
			history: run(long, blackhole("alpha", 20, 20.5), blackhole("alpha", 22, 40), traffic("alpha", 20, 20, 0, 0),
				traffic("alpha", 22, 20, 0, 0)),
			evidence: []string{`^alpha: 40 dials from 20s to 23s, during a fault or a recovery, 1 more than allowed in 3s`},
		},
		{
			name: "two faults at once are one",
			history: run(long, blackhole("alpha", 20, 40), blackhole("alpha", 21, 40), traffic("alpha", 20, 20, 0, 0),
				traffic("alpha", 22, 19, 0, 0)),
			evidence: []string{`39 dials from 20s to 23s, .*, 15 more than allowed in 3s`},
		},
	})
}

// connection connects the manager to m1 of a cluster. Waits are pairs of instants.
func connection(cluster string, opened, closed float64, waits ...float64) event {
	return func(r *record.Record) {
		c := record.Connection{Cluster: cluster, Member: "m1", Opened: at(opened), Closed: at(closed), Since: -1}
		for i := 0; i < len(waits); i += 2 {
			c.Waits = append(c.Waits, record.Silence{From: at(waits[i]), To: at(waits[i+1])})
		}
		r.Connections = append(r.Connections, c)
	}
}

// silenceM1 makes the latest fault silence m1.
func silenceM1(r *record.Record) {
	withEffect(record.Unreachable|record.Silent, "m1")(r)
}

// A connection may be dead for 10 s in these histories.
func TestDeadConnectionsMustBeClosed(t *testing.T) {
	seen := traffic("alpha", 20, 1, 0, 0)
	waiting := func(since float64) event {
		return func(r *record.Record) { r.Connections[len(r.Connections)-1].Since = at(since) }
	}
	checkHistories(t, Gentleness{}, []verdictCase{
		{
			name: "given up in time", history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 30, 15, 30)),
			want: record.Passed,
		},
		{
			name:    "given up too late",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 31, 15, 31)),
			evidence: []string{
				`^alpha: the connection to alpha/m1, opened at 1\.000s, stayed open although it was silent from 20\.000s to ` +
					`31\.000s; 10s allowed; at 30\.000s .*Blackhole\(alpha/m1\) in force`,
			},
		},
		{
			name: "given up when the manager had promised to be fresh again",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 35, 15, 35), func(r *record.Record) {
				r.Faults[0].Allowance = record.Allowance{Name: record.Promised, Recovery: 16 * time.Second}
			}),
			want: record.Passed,
		},
		{
			name:    "silent since after the fault began",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 40, 29, 39)), want: record.Passed,
		},
		{
			name: "kept until the end", history: run(seen, blackhole("alpha", 20, never), silenceM1, connection("alpha", 1, never),
				waiting(21)),
			evidence: []string{`from 21\.000s to 50\.000s`},
		},
		{
			name: "healed in time", history: run(seen, blackhole("alpha", 20, 30), silenceM1, connection("alpha", 1, 45, 15, 45)),
			want: record.Passed,
		},
		{
			name:    "closed in time by the manager's end",
			history: run(seen, blackhole("alpha", 41, never), silenceM1, connection("alpha", 1, 55, 40, 55)), want: record.Passed,
		},
		{name: "silence without a fault is allowed", history: run(seen, connection("alpha", 1, 45, 15, 45)), want: record.Passed},
		{
			name: "another cluster's fault", history: run(seen, blackhole("beta", 20, 40), silenceM1, connection("alpha", 1, 45, 15, 45)),
			want: record.Passed,
		},
		{
			name:    "a fault that only silences watches",
			history: run(seen, blackhole("alpha", 20, 40), withEffect(record.Silent, "m1"), connection("alpha", 1, 45, 15, 45)),
			want:    record.Passed,
		},
		{
			name:    "a fault that only refuses",
			history: run(seen, blackhole("alpha", 20, 40), withEffect(record.Unreachable, "m1"), connection("alpha", 1, 45, 15, 45)),
			want:    record.Passed,
		},
		{
			name: "another member's connection",
			history: run(seen, blackhole("alpha", 20, 40), silenceM1, connection("alpha", 1, 45, 15, 45),
				func(r *record.Record) { r.Connections[0].Member = "m2" }),
			want: record.Passed,
		},
		{
			name:    "each tenure is judged by itself",
			history: run(seen, tenures("alpha", 0, 5, 22, never), blackhole("alpha", 4, 40), silenceM1, connection("alpha", 1, 40, 3, 40)),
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
			name:    "closed by etcd",
			history: run(traffic("alpha", 20, 1, 0, 0), pinged("alpha", 31), pinged("beta", 30)),
			evidence: []string{
				`^beta: beta/m1 closed the connection opened at 1\.000s with GOAWAY too_many_pings: the client pings it more often than ` +
					`etcd accepts; at 30\.000s .*; this is the first of 2 violations$`,
			},
		},
		{name: "when the manager was closed", history: run(traffic("alpha", 20, 1, 0, 0), pinged("alpha", 51)), want: record.Passed},
	})
}

// slowApply is a fault on m1 that makes clients wait for their answers.
func slowApply(cluster string, from, to, lag float64) event {
	return all(fault(cluster, "SlowApply", from, to, record.Allowance{}), controlReads(cluster, from, to, lag))
}

// moveWatch is a watch on m2 that is closed at an instant, and one on m3 instead.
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
			r.Rests = append(r.Rests, record.Rest{Cluster: "alpha", From: at(from), To: at(to)})
		}
	}
	const toleratedDelay = 0.999 // just below the request timeout
	seen, slow := traffic("alpha", 20, 1, 1, 1), slowApply("alpha", 20, 40, toleratedDelay)
	needless := []string{`^alpha: the watch of /a moved to alpha/m3 at 30\.000s needlessly: the member that it left was ` +
		`at worst a little slow; at 30\.000s`}
	checkHistories(t, Gentleness{}, []verdictCase{
		{name: "it was only slow", history: run(seen, slow, moveWatch("alpha", 30)), evidence: needless},
		{name: "it moves routinely, without a fault", history: run(seen, moveWatch("alpha", 30)), want: record.Passed},
		{
			name:    "nothing was wrong, and its view claims to be out of date",
			history: run(seen, health("alpha", 29.9, record.SaysOutOfDate), moveWatch("alpha", 30)), evidence: needless,
		},
		{name: "it claimed so long before", history: run(seen, health("alpha", 27.9, record.SaysOutOfDate),
			health("alpha", 28, record.SaysUpToDate), moveWatch("alpha", 30)), want: record.Passed},
		{
			name: "it does so all the time",
			history: run(seen, slow, health("alpha", 14.9, record.SaysOutOfDate), moveWatch("alpha", 15),
				health("alpha", 29.9, record.SaysOutOfDate), moveWatch("alpha", 30)),
			evidence: []string{`moved to alpha/m3 at 15\.000s needlessly: .*; this is the first of 2 violations$`},
		},
		{name: "it does so in calm too", history: run(seen, slow, moveWatch("alpha", 30), moveWatch("alpha", 15)), want: record.Passed},
		{
			name: "it does so in calm on another cluster", history: run(seen, slow, moveWatch("alpha", 30), moveWatch("beta", 15)),
			want: record.Passed,
		},
		{
			name: "it was slower than that", history: run(seen, slowApply("alpha", 20, 40, toleratedDelay+0.001), moveWatch("alpha", 30)),
			want: record.Passed,
		},
		{
			name: "two faults together", history: run(seen, slow, slowApply("alpha", 29, 31, toleratedDelay), moveWatch("alpha", 30)),
			evidence: needless,
		},
		{
			name: "of two clusters", history: run(seen, slow, slowApply("beta", 29, 31, toleratedDelay), moveWatch("alpha", 30)),
			evidence: needless,
		},
		{
			name: "its disk hung", history: run(seen, slow, hang("alpha", 29, 31), controlReads("alpha", 29, 31, -1),
				moveWatch("alpha", 30)),
			want: record.Passed,
		},
		{name: "the leader changed", history: run(seen, slow, elected(29.5), moveWatch("alpha", 30)), want: record.Passed},
		{name: "nothing was written", history: run(seen, slow, rests(10, 29), moveWatch("alpha", 30)), evidence: needless},
		{name: "it was given another target", history: run(seen, slow, retarget("alpha", 29), moveWatch("alpha", 30)), want: record.Passed},
		{
			name:    "it came back to the same member",
			history: run(seen, slow, watch("alpha", "/a", 0, 30, 30), watch("alpha", "/a", 30, 50, 50)), want: record.Passed,
		},
		{
			name:    "a second watch on another member",
			history: run(seen, slow, watch("alpha", "/a", 0, 50, 50), watch("alpha", "/a", 30, 40, 40), on("m3")), want: record.Passed,
		},
		{
			name:    "another key on another member",
			history: run(seen, slow, watch("alpha", "/a", 0, 30, 30), watch("alpha", "/b", 30, 40, 40), on("m3")), want: record.Passed,
		},
	})
}

// A manager that opens a watch for each update may open as many as there were updates.
func TestUpdatesRaiseWatchBudget(t *testing.T) {
	updates := func(n int) event {
		return func(r *record.Record) {
			for i := range n {
				// two in each transaction
				r.Commits = append(r.Commits, record.Commit{Cluster: "alpha", At: at(20.5), Begun: at(20.5), Revision: int64(2 + i/2)})
			}
		}
	}
	checkHistories(t, Gentleness{}, []verdictCase{
		{name: "one for each, and for each interval", history: run(updates(20), traffic("alpha", 20, 0, 13, 0)), want: record.Passed},
		{
			name: "one too many", history: run(updates(20), traffic("alpha", 20, 0, 14, 0)),
			evidence: []string{`14 created watches .*, 1 more than allowed`},
		},
		{
			name: "those of long before do not count", history: run(updates(20), traffic("alpha", 22, 0, 7, 0)),
			evidence: []string{`7 created watches .*, 1 more than allowed`},
		},
	})
}
