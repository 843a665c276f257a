package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// quietRun returns a run of 100 s in which the workload is paused from 20 s to 90 s. The idle timeout is 10 s.
func quietRun(events ...event) *record.Record {
	paused := func(r *record.Record) {
		r.LoadPauses = []record.LoadPause{{Cluster: "alpha", From: at(20), To: at(90)}}
	}
	return lockRun(paused, watch("alpha", "/k", 0, 99, 100), all(events...))
}

// progressDropped adds a fault during the pause of quietRun, for which the scenario requires an idle timeout.
func progressDropped(r *record.Record) {
	mute("alpha", 20, 90)(r)
	required := requirement.Requirement{Name: rule.IdleTimeoutRequired, Cluster: "alpha", At: at(40)}
	r.Scenario.Requirements = append(r.Scenario.Requirements, required)
}

// reopens adds watches that the manager cancels after the given lifetimes, which repeat from the time from until 90 s. It waits for pause
// between two watches. If progress is true, each watch gets a response shortly before its end.
func reopens(from, pause float64, progress bool, lifetimes ...float64) event {
	return func(r *record.Record) {
		for i, opened := 0, from; opened < 90; i++ {
			closed := opened + lifetimes[i%len(lifetimes)]
			var responses []float64
			if progress {
				responses = append(responses, closed-1)
			}
			clientWatch("/k", opened, closed, responses...)(r)
			watches := r.Deliveries["alpha"].Watches
			watches[len(watches)-1].Cancelled = true
			opened = closed + pause
		}
	}
}

// keepsBusyWatch adds a watch from the start of the run. It gets its last event at 20 s, and the manager cancels it at the given time.
func keepsBusyWatch(until float64) event { return all(clientWatch("/k", 0, until, 20), cancelled) }

func TestEarlyTimerShowsInTraffic(t *testing.T) {
	upperBound := func(r *record.Record) { r.Timing.IdleUnreported = true }
	breaks := func(r *record.Record) {
		for i := range r.Deliveries["alpha"].Watches {
			r.Deliveries["alpha"].Watches[i].Cancelled = false
		}
	}
	resumes := func(r *record.Record) {
		r.LoadPauses[0].To = at(75)
		r.Faults[0].To = at(99)
	}
	early := all(progressDropped, keepsBusyWatch(29), reopens(29, 0, false, 9))

	checkHistories(t, IdleTimeout{}, []verdictCase{
		{
			name: "passes a timer of 10 s", history: quietRun(progressDropped, keepsBusyWatch(30), reopens(30, 0, false, 10)),
			want: record.Passed, evidence: []string{`^fired after 10s of silence`},
		},
		{
			name: "fails a timer of 9 s", history: quietRun(early),
			want: record.Failed, evidence: []string{`after at most 9s of silence, .* fires early`},
		},
		{
			name:    "fails an early timer with jitter",
			history: quietRun(progressDropped, keepsBusyWatch(25), reopens(25, 0, false, 4, 7, 5)),
			want:    record.Failed, evidence: []string{`after at most 7s of silence`},
		},
		{
			name:    "passes a timer that also counts the pause before a new watch",
			history: quietRun(progressDropped, keepsBusyWatch(30), reopens(32, 2, false, 8)), want: record.Passed,
		},
		{
			name:    "fails a timer of 8 s despite such a pause",
			history: quietRun(progressDropped, keepsBusyWatch(28), reopens(30, 2, false, 8)),
			want:    record.Failed, evidence: []string{`after at most 8s of silence`},
		},
		{
			name:    "fails an early timer although it keeps a watch when the workload resumes during the fault",
			history: quietRun(progressDropped, resumes, keepsBusyWatch(29), reopens(29, 0, false, 9, 9, 9, 9, 9, 30)),
			want:    record.Failed, evidence: []string{`fires early`},
		},
		{name: "passes an early timer if the timeout is only an upper bound", history: quietRun(early, upperBound), want: record.Passed},
		{
			name: "passes a periodic resync, and does not call it a timeout", history: quietRun(progressDropped, reopens(0, 0, false, 7)),
			want: record.Passed, evidence: []string{`^none missed`},
		},
		{
			name:    "passes a resync at random times",
			history: quietRun(progressDropped, keepsBusyWatch(25), reopens(25, 0, false, 4, 7, 10, 2)), want: record.Passed,
		},
		{
			name: "takes no broken stream for a timer", history: quietRun(early, breaks),
			want: record.Passed, evidence: []string{`^none missed`},
		},
	})
}

func TestFalseAlarmShowsInTraffic(t *testing.T) {
	resumedUntil := func(end float64) event {
		return all(clientWatch("/k", 30.1, end), func(r *record.Record) { r.Deliveries["alpha"].Watches[1].Cancelled = true })
	}

	checkHistories(t, IdleTimeout{}, []verdictCase{
		{
			name: "fails if the manager ends one watch of a healthy cluster after 10 s of silence", history: quietRun(keepsBusyWatch(30)),
			want: record.Failed, evidence: []string{`at 30\.000s the manager ended its watch of /k after 10s of silence.* a false alarm`},
		},
		{
			name:    "fails a timer that ignores progress responses",
			history: quietRun(clientWatch("/k", 0, 30, 29), cancelled, reopens(30, 0, true, 10)),
			want:    record.Failed, evidence: []string{`after 10s without an event.* a false alarm`},
		},
		{
			name:    "passes a timer that began before a reset, although clientv3 has resumed the watch since",
			history: quietRun(clientWatch("/k", 0, 30.05, 30), blackhole("alpha", 30.02, 30.05), resumedUntil(40)), want: record.Passed,
		},
		{name: "passes a resync as long as the timeout", history: quietRun(reopens(0, 0, true, 10)), want: record.Passed},
		{
			name:    "passes a resync at random times",
			history: quietRun(clientWatch("/k", 0, 30, 29), cancelled, reopens(30, 0, true, 4, 13, 7)), want: record.Passed,
		},
	})
}
