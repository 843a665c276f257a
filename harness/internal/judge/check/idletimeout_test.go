package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// idleError makes the manager report an idle timeout at the time when. named is the length of the timeout that the error states.
func idleError(cluster string, when, named float64) event {
	return func(r *record.Record) {
		r.Errors = append(r.Errors, record.ViewError{At: at(when), Cluster: cluster, Text: "watch is idle", Idle: at(named)})
	}
}

// otherError makes the manager report an error that is not an idle timeout.
func otherError(cluster string, when float64) event {
	return func(r *record.Record) {
		r.Errors = append(r.Errors, record.ViewError{At: at(when), Cluster: cluster, Text: "no answer"})
	}
}

// The idle timeout is 10 s. In most rows, a fault silences m2 from 20 s on, and the manager's watch on m2 got its last response at 18 s.
func TestIdleTimeoutReports(t *testing.T) {
	muted, silent := mute("alpha", 20, 40), watch("alpha", "/k", 0, 18, 40)
	quiet := fault("alpha", "Reset", 25, 26, record.FailoverBound{}) // This fault affects m1, while the watch is on m2.
	checkHistories(t, IdleTimeout{}, []verdictCase{
		{
			name:    "is skipped for a manager without an idle timeout",
			history: run(muted, silent, func(r *record.Record) { r.Timing.IdleTimeout = 0 }),
			want:    record.Skipped, evidence: []string{`^the manager has no idle timeout$`},
		},
		{
			name:    "is skipped with a hint if the manager reports an idle timeout that it has not declared",
			history: run(muted, silent, idleError("alpha", 28.1, 10), func(r *record.Record) { r.Timing.IdleTimeout = 0 }),
			want:    record.Skipped, evidence: []string{`of 10s; set that as IdleTimeout`},
		},
		{
			name:    "is skipped if the manager had no watch",
			history: run(), want: record.Skipped, evidence: []string{`^the manager had no watch$`},
		},
		{
			name:    "passes without a report if the longest silence is 9 s",
			history: run(watch("alpha", "/k", 0, 49, 50, 20, 29)), want: record.Passed,
			evidence: []string{`^none missed during a fault, on 1 watch$`},
		},
		{
			name:    "passes if the timeout is reported after 10.1 s of silence",
			history: run(muted, silent, idleError("alpha", 28.1, 10)), want: record.Passed,
			evidence: []string{`^fired after 10.1s of silence, with 10s declared$`},
		},
		{
			name:    "fails as a false alarm if the watch was never silent",
			history: run(watch("alpha", "/k", 0, 49, 50), idleError("alpha", 23, 10)),
			want:    record.Failed, evidence: []string{`no fault was in force: a false alarm`},
		},
		{
			name:    "passes if the watch was silent while another member of its cluster had a fault",
			history: run(quiet, silent, idleError("alpha", 28.1, 10)),
			want:    record.Passed,
		},
		{
			name:    "fails as a false alarm if only another cluster had a fault",
			history: run(mute("beta", 15, 30), silent, idleError("alpha", 28.1, 10)),
			want:    record.Failed, evidence: []string{`at 28\.100s .*, but no fault was in force: a false alarm`},
		},
		{
			name:    "fails as a false alarm if the fault ended before the silence began",
			history: run(mute("alpha", 10, 17), silent, idleError("alpha", 28.1, 10)),
			want:    record.Failed, evidence: []string{`a false alarm`},
		},
		{
			name:     "fails as a false alarm if the watch is silent because it starts at a future revision",
			history:  run(watch("alpha", "/k", 18, 18, 28.1), ahead, idleError("alpha", 28.1, 10)),
			want:     record.Failed,
			evidence: []string{`a false alarm\. Note that the watch of /k on alpha/m2 began ahead of its member's revision`},
		},
		{
			name: "passes if a watch that starts at a future revision times out after a restore",
			history: run(watch("alpha", "/k", 18, 18, 28.1), ahead, idleError("alpha", 28.1, 10), func(r *record.Record) {
				r.Restores = []record.Restore{{Cluster: "alpha", At: at(17)}}
			}),
			want: record.Passed,
		},
		{
			name: "passes if the timeout fires while a fault keeps the first watch from being created",
			history: run(fault("alpha", "DropWatchCreates", 0, 20, record.FailoverBound{}), idleError("alpha", 11, 10),
				watch("alpha", "/k", 20, 49, 50)), want: record.Passed,
		},
		{
			name:     "fails if the error states a timeout of 5 s instead of the declared 10 s",
			history:  run(muted, silent, idleError("alpha", 28.1, 5)),
			want:     record.Failed,
			evidence: []string{`at 28\.100s the manager said that 5s had passed without an answer, but its idle timeout is 10s`},
		},
	})
}

// A fault silences m2 from 20 s on, and the watch on m2 got its last response at 18 s. The idle timeout of 10 s therefore expires at 28 s,
// and the manager must report it by 28.2 s.
func TestSilencedWatchMustBeReported(t *testing.T) {
	muted, silent := mute("alpha", 20, 45), watch("alpha", "/k", 0, 18, 45)
	ignored := []string{`^alpha: the manager kept the watch of /k on alpha/m2, silent from 18\.000s to 45\.000s: its idle timeout of ` +
		`10s fired late or never; at 28\.200s`}
	checkHistories(t, IdleTimeout{}, []verdictCase{
		{name: "fails if the manager never reports the silent watch", history: run(muted, silent), want: record.Failed, evidence: ignored},
		{
			name:    "fails for an unreported watch that was opened just before the tenure began",
			history: run(muted, silent, func(r *record.Record) { r.Tenures[0].From = at(0.1) }), want: record.Failed, evidence: ignored,
		},
		{
			name:    "fails if the report comes 1 ms after its deadline",
			history: run(muted, silent, idleError("alpha", 28.201, 10)), want: record.Failed, evidence: []string{`after 10.201s`},
		},
		{
			name:    "passes without a report if a response arrives just as the timeout expires",
			history: run(muted, watch("alpha", "/k", 0, 49, 50, 18, 28)), want: record.Passed,
		},
		{
			name:    "passes if the report comes exactly at its deadline",
			history: run(muted, silent, idleError("alpha", 28.2, 10)), want: record.Passed,
		},
		{
			name:    "fails if the manager reports a timeout only for another cluster",
			history: run(muted, mute("beta", 20, 45), silent, watch("beta", "/k", 0, 18, 29), idleError("beta", 28, 10)),
			want:    record.Failed, evidence: ignored,
		},
		{
			name:    "fails if the manager only reported another error before the silence",
			history: run(muted, silent, otherError("alpha", 17)), want: record.Failed, evidence: ignored,
		},
		{
			name:    "passes if the manager opens a working watch of the same key on another member",
			history: run(muted, silent, watch("alpha", "/k", 24, 49, 50), on("m3")), want: record.Passed,
		},
		{
			name:    "fails if the watch that the manager opens on another member is for a different key",
			history: run(muted, silent, watch("alpha", "/l", 24, 49, 50), on("m3")), want: record.Failed, evidence: ignored,
		},
		{
			name:    "passes if the manager opened a working watch of the same key just before the fault",
			history: run(muted, silent, watch("alpha", "/k", 19, 49, 50), on("m3")), want: record.Passed,
		},
		{
			name:    "fails if the manager's other watch of the key was closed before the silence",
			history: run(muted, silent, watch("alpha", "/k", 10, 15, 17), on("m3")), want: record.Failed, evidence: ignored,
		},
		{
			name: "fails if only the timeout of the previous watch was reported",
			history: run(mute("alpha", 7, 45), watch("alpha", "/k", 0, 8, 18.05), watch("alpha", "/k", 18, 18, 45),
				idleError("alpha", 18.1, 10)),
			want:     record.Failed,
			evidence: []string{`had fired before, but was not reported in time for the watch of /k on alpha/m2, silent from 18`},
		},
		{
			name:    "passes a second silence on the same watch while the view still shows the first timeout error",
			history: run(mute("alpha", 5, 45), watch("alpha", "/k", 0, 49, 50, 6, 18, 18, 45), idleError("alpha", 16, 10)),
			want:    record.Passed,
		},
		{
			name: "fails for an unreported second silence if the first timeout error was cleared before it",
			history: run(mute("alpha", 5, 45), watch("alpha", "/k", 0, 49, 50, 6, 18, 18, 45), idleError("alpha", 16, 10),
				func(r *record.Record) { r.Errors[0].Cleared = at(18) }),
			want: record.Failed, evidence: []string{`had fired before, but was not reported in time`},
		},
		{
			name: "passes a second silence if the first timeout error is cleared only after it",
			history: run(mute("alpha", 5, 45), watch("alpha", "/k", 0, 49, 50, 6, 18, 18, 45), idleError("alpha", 16, 10),
				func(r *record.Record) { r.Errors[0].Cleared = at(45) }),
			want: record.Passed,
		},
		{
			name: "fails for an unreported second silence if another error replaced the first timeout error",
			history: run(mute("alpha", 5, 45), watch("alpha", "/k", 0, 49, 50, 6, 18, 18, 45), idleError("alpha", 16, 10),
				otherError("alpha", 17)),
			want: record.Failed, evidence: []string{`had fired before, but was not reported in time`},
		},
		{
			name: "fails if a second silence on the same watch is reported only after 15 s",
			history: run(mute("alpha", 5, 45), watch("alpha", "/k", 0, 49, 50, 6, 18, 18, 45), idleError("alpha", 16, 10),
				idleError("alpha", 33, 10)),
			want: record.Failed, evidence: []string{`only after 15s of silence`},
		},
		{
			name:    "passes if the manager cancels the watch before the timeout",
			history: run(muted, silent, clientWatch("/k", 0, 23), cancelled), want: record.Passed,
		},
		{
			name:    "passes if the manager cancels the watch at its timeout",
			history: run(muted, silent, clientWatch("/k", 0, 28, 18), cancelled), want: record.Passed,
			evidence: []string{`^fired after 10s of silence, with 10s declared$`},
		},
		{
			name:    "fails if the manager cancels the watch 1 ms after its deadline",
			history: run(muted, silent, clientWatch("/k", 0, 28.201, 18), cancelled), want: record.Failed, evidence: ignored,
		},
		{
			name:    "is not tested if the watch's stream breaks just when the timeout is due",
			history: run(muted, silent, clientWatch("/k", 0, 28, 18)), want: record.Skipped, evidence: []string{`its stream broke`},
		},
		{
			name:    "fails if the stream breaks, and a manager that reports its timeouts neither cancels nor reports the watch",
			history: run(muted, silent, clientWatch("/k", 0, 23), mute("beta", 5, 19), idleError("beta", 18, 10)),
			want:    record.Failed, evidence: []string{`silent from 18\.000s to 45\.000s`},
		},
		{
			name: "is skipped if the silent watch is on a member that the fault does not silence", history: run(muted, silent, on("m1")),
			want: record.Skipped, evidence: []string{`the watch of /k on alpha/m1 was silent for 27s`},
		},
		{name: "passes if the watch is silent without a fault", history: run(silent), want: record.Passed},
		{
			name:    "fails for an unreported watch even if another member is slow",
			history: run(muted, silent, slowApply("alpha", 10, 45, 0.5)), want: record.Failed, evidence: ignored,
		},
		{name: "passes if the fault is healed just before the timeout", history: run(mute("alpha", 20, 27.9), silent), want: record.Passed},
		{
			name:    "passes if the watch is closed just before the timeout",
			history: run(muted, watch("alpha", "/k", 0, 18, 27.9)), want: record.Passed,
		},
		{
			name:    "passes if the manager moves the watch at its timeout without reporting an error",
			history: run(muted, watch("alpha", "/k", 0, 18, 28), watch("alpha", "/k", 28.1, 49, 50), on("m3")),
			want:    record.Passed,
		},
		{
			name:    "passes if the manager is closed before the report is due",
			history: run(mute("alpha", 40, never), watch("alpha", "/k", 0, 39.9, never)),
			want:    record.Passed,
		},
		{
			name:    "passes if the cluster is removed from the manager just as the report is due",
			history: run(muted, silent, tenures("alpha", 0, 28.2)), want: record.Passed,
		},
	})
}

// The watch gets its last response at 18 s and the idle timeout is 10 s, so a report is normally due at 28.2 s. Some events may restart the
// manager's timer. Such an event postpones the report, but the manager must still make it.
func TestEachExcuseOnlyMovesTheTimer(t *testing.T) {
	muted, silent := mute("alpha", 20, 45), watch("alpha", "/k", 0, 18, 45)
	dueAt := func(stamp string) []string {
		return []string{`kept the watch of /k on alpha/m2, .*at ` + stamp}
	}
	slow := func(r *record.Record) {
		scope := record.ScopeOf("alpha", 0, "m2")
		scope.Slow = at(0.25)
		r.Faults = append(r.Faults, record.Fault{Name: "DelayClients", From: at(10), To: at(45), Scope: scope})
	}
	cutOff := func(r *record.Record) {
		r.Faults[0].Scope = record.ScopeOf("alpha", record.Unreachable|record.Silent, "m2")
	}
	unreported := func(r *record.Record) { r.Timing.IdleUnreported = true }

	checkHistories(t, IdleTimeout{}, []verdictCase{
		{
			name:    "keeps the deadline if an earlier fault ended before the last response",
			history: run(muted, silent, mute("alpha", 15, 17)), want: record.Failed, evidence: dueAt("28.200s"),
		},
		{
			name:    "restarts the timer at the end of an overlapping fault that may release a response",
			history: run(muted, silent, mute("alpha", 15, 22)), want: record.Failed, evidence: dueAt("32.200s"),
		},
		{
			name:    "restarts the timer when the manager receives a late response",
			history: run(muted, silent, clientWatch("/k", 0, 45, 22)), want: record.Failed, evidence: dueAt("32.200s"),
		},
		{
			name:    "keeps the deadline despite other faults if the manager's traffic shows no late response",
			history: run(muted, silent, mute("alpha", 15, 22), slow, clientWatch("/k", 0, 45, 18)), want: record.Failed,
			evidence: dueAt("28.200s"),
		},
		{
			name: "keeps the deadline if the manager opens a watch of another range with the same first key",
			history: run(muted, silent, clientWatch("/k", 0, 45, 18), watch("alpha", "/k", 25, 25, 26), clientWatch("/k", 25, 26),
				func(r *record.Record) { r.Deliveries["alpha"].Watches[1].End = "/l" }),
			want:     record.Failed,
			evidence: dueAt("28.200s"),
		},
		{
			name:    "is not tested if a late report follows another error",
			history: run(muted, silent, otherError("alpha", 24), idleError("alpha", 33, 10)),
			want:    record.Skipped, evidence: []string{`fires in time: it fired at 33.000s, but a reconnect, an error`},
		},
		{
			name:    "postpones the deadline by twice the delay that a fault adds to the connection",
			history: run(muted, silent, slow), want: record.Failed, evidence: dueAt("28.700s"),
		},
		{
			name:    "is not tested if the report comes 0.4 s late over a delayed connection",
			history: run(muted, silent, slow, idleError("alpha", 28.6, 10)), want: record.Skipped,
		},
		{
			name:    "is not tested if the watch is closed 0.1 s after the deadline over a delayed connection",
			history: run(muted, watch("alpha", "/k", 0, 18, 28.3), slow),
			want:    record.Skipped, evidence: []string{`a delay leaves open`},
		},
		{
			name:    "restarts the timer when the manager reports another error",
			history: run(muted, silent, otherError("alpha", 21)), want: record.Failed, evidence: dueAt("31.200s"),
		},
		{
			name:     "does not restart the timer for an error that comes after the first timeout has expired",
			history:  run(muted, silent, otherError("alpha", 21), otherError("alpha", 27), otherError("alpha", 33)),
			want:     record.Failed,
			evidence: dueAt("37.200s"),
		},
		{
			name:    "passes if the manager reports another error and closes the watch",
			history: run(muted, watch("alpha", "/k", 0, 18, 22), otherError("alpha", 21)), want: record.Passed,
		},
		{
			name:    "passes if the manager reports another error when the watch's stream breaks",
			history: run(muted, silent, clientWatch("/k", 0, 23), otherError("alpha", 23)), want: record.Passed,
		},
		{
			name:    "keeps the deadline if another watch of the key has been silent for longer",
			history: run(muted, silent, watch("alpha", "/k", 0, 5, 50), on("m3")), want: record.Failed, evidence: dueAt("28.200s"),
		},
		{
			name:    "restarts the timer at the last response of another watch of the key",
			history: run(muted, silent, watch("alpha", "/k", 0, 24, 50), on("m3")), want: record.Failed, evidence: dueAt("34.200s"),
		},
		{
			name:    "is not tested if a manager with IdleUnreported keeps a silent watch on a member that is not silenced",
			history: run(slowApply("alpha", 20, 45, 0), silent, unreported),
			want:    record.Skipped, evidence: []string{`was silent for 27s`},
		},
		{
			name: "passes if a manager with IdleUnreported keeps a silent watch without a fault", history: run(silent, unreported),
			want: record.Passed, evidence: []string{`^none missed during a fault, on 1 watch$`},
		},
		{
			name:    "fails if a manager with IdleUnreported keeps a watch that a fault silences",
			history: run(muted, silent, unreported), want: record.Failed, evidence: []string{`fired late or never`},
		},
		{
			name:    "is not tested for a manager with IdleUnreported if its cancellation could not reach the member",
			history: run(muted, silent, unreported, cutOff),
			want:    record.Skipped, evidence: []string{`that member was cut off`},
		},
		{
			name:    "fails if the traffic of a manager with IdleUnreported shows that it keeps a watch on a cut-off member",
			history: run(muted, silent, unreported, cutOff, clientWatch("/k", 0, 45, 18)), want: record.Failed,
			evidence: []string{`fired late or never`},
		},
	})
}

// clientWatch adds a watch on alpha as it appears at the manager's end of the connection, with the times at which responses arrived.
func clientWatch(key string, requested, closed float64, responses ...float64) event {
	return func(r *record.Record) {
		w := delivery.Watch{Range: delivery.Range{Key: key}, Requested: at(requested), Closed: at(closed)}
		for _, when := range responses {
			w.Responses = append(w.Responses, at(when))
		}
		if r.Deliveries == nil {
			r.Deliveries = map[string]*delivery.Log{"alpha": {}}
		}
		r.Deliveries["alpha"].Watches = append(r.Deliveries["alpha"].Watches, w)
	}
}

func cancelled(r *record.Record) { r.Deliveries["alpha"].Watches[0].Cancelled = true }

// The manager reports its timeout of 10 s at 30 s, during a fault that began at 20 s. Its watch of /busy got a response at 26 s.
func TestEarlyTimeoutIsJudgedOnClientSide(t *testing.T) {
	report := all(mute("alpha", 20, 45), watch("alpha", "/busy", 0, 49, 50), clientWatch("/busy", 0, 50, 26), idleError("alpha", 30, 10))
	early := []string{`10s had passed without an answer, but no watch had been silent for more than 4s`}
	broken := clientWatch("/k", 0, 22, 20)
	checkHistories(t, IdleTimeout{}, []verdictCase{
		{name: "fails if the only watch had been silent for just 4 s", history: run(report), want: record.Failed, evidence: early},
		{
			name:    "passes if a second watch had been silent for 9.8 s",
			history: run(report, clientWatch("/k", 0, 30, 20.2)), want: record.Passed,
		},
		{
			name:    "fails if a second watch had been silent for only 9.7 s",
			history: run(report, clientWatch("/k", 0, 30, 20.3)), want: record.Failed, evidence: []string{`more than 9.7s`},
		},
		{
			name:    "passes if a second watch got a response between the timeout and the report",
			history: run(report, clientWatch("/k", 0, 50, 19.9, 29.95)), want: record.Passed,
		},
		{
			name:    "passes if the request to create a second watch was unanswered for 10 s",
			history: run(report, clientWatch("/k", 20, 30)), want: record.Passed,
		},
		{name: "passes if the stream of a silent second watch broke during the fault", history: run(report, broken), want: record.Passed},
		{
			name:    "passes if the stream of a silent second watch broke just as the fault began",
			history: run(report, clientWatch("/k", 0, 20, 19.9)), want: record.Passed,
		},
		{
			name:    "passes if a broken second watch was resumed but got no response",
			history: run(report, broken, clientWatch("/k", 27, 30)), want: record.Passed,
		},
		{
			name:    "fails if a broken second watch was resumed and got a response 2 s before the report",
			history: run(report, broken, clientWatch("/k", 27, 30, 28)), want: record.Failed, evidence: early,
		},
		{
			name:    "fails if the second watch was closed before the fault",
			history: run(report, clientWatch("/k", 0, 15, 14)), want: record.Failed, evidence: early,
		},
	})
}
