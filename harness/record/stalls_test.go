package record

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// seconds converts a number of seconds to a duration, with a precision of one millisecond.
func seconds(n float64) time.Duration { return time.Duration(n*1000) * ms }

// event adds something that happened to a record from newRecord.
type event func(*Record)

// seen commits an update, and makes the view show the update lag seconds later.
func seen(at, lag float64, subject Subject, value string) event {
	return func(r *Record) {
		commitOnly(at, subject, value)(r)
		r.Views = append(r.Views, viewAt(seconds(at+lag), subject, value))
	}
}

func commitOnly(at float64, subject Subject, value string) event {
	return func(r *Record) { r.Commits = append(r.Commits, commitAt(seconds(at), subject, value)) }
}

func TestRecoveryEndsWhenViewIsFresh(t *testing.T) {
	end := func(at float64) event { return func(r *Record) { r.End = seconds(at) } }
	beat := func(r *Record) {
		for i := range 20 {
			seen(float64(26+i), 2, first, string(rune('a'+i)))(r)
		}
	}
	slow := func(r *Record) { r.Faults = []Fault{lastingFault(20*s, neverHealed, s)} }
	for _, test := range []struct {
		name   string
		events []event
		took   float64 // the seconds from the fault at 20 s until the recovery, or -1 if the view does not recover
	}{
		{"recovers when the view shows the update that it lacked", []event{seen(21, 4, first, "2")}, 5},
		{"recovers only at the end of the last stall above 2 s", []event{seen(21, 1, first, "2"), seen(23, 2.1, first, "3")}, 5.1},
		{"later lags of up to 2 s do not postpone the recovery", []event{seen(21, 4, first, "2"), beat}, 5},
		{"a view that never stalls recovers when it shows the first new update", []event{seen(22, 0.1, first, "2")}, 2.1},
		{"recovers at the commit if the update is shown at the same instant", []event{seen(22, 0, first, "2")}, 2},
		{"recovers at the commit if the update is shown before the commit was recorded", []event{func(r *Record) {
			r.Views = append(r.Views, viewAt(21900*ms, first, "2"))
			r.Commits = append(r.Commits, slowCommit(21*s, 22*s, first, "2"))
		}}, 2},
		{
			"an update from before the fault does not prove a recovery",
			[]event{seen(19.9, 5, first, "2"), seen(27, 0.1, first, "3")},
			7.1,
		},
		{"an update that was in flight when the fault began does not prove a recovery", []event{func(r *Record) {
			r.Commits = append(r.Commits, slowCommit(20*s, 20100*ms, first, "2"))
			r.Views = append(r.Views, viewAt(20100*ms, first, "2"))
		}, seen(27, 0.1, first, "3")}, 7.1},
		{"an update that began just after the fault proves a recovery", []event{func(r *Record) {
			r.Commits = append(r.Commits, slowCommit(20001*ms, 20100*ms, first, "2"))
			r.Views = append(r.Views, viewAt(20100*ms, first, "2"))
		}}, 0.1},
		{
			"a stall that began before the fault postpones the recovery until it ends",
			[]event{seen(15, 6, first, "2"), seen(20.5, 0.1, second, "1")},
			1,
		},
		{
			"a stall that ended before the fault does not postpone the recovery",
			[]event{seen(10, 9, first, "2"), seen(20.5, 0.1, first, "3")},
			0.6,
		},
		{"recovers only when the second of two late entries is shown", []event{seen(21, 4, first, "2"), seen(21, 6, second, "1")}, 7},
		{
			"a second entry that lags by no more than 2 s does not postpone the recovery",
			[]event{seen(21, 4, first, "2"), seen(23.1, 2, second, "1")},
			5,
		},
		{"does not recover if the update is never shown", []event{commitOnly(21, first, "2")}, -1},
		{"does not recover if nothing is committed after the fault", []event{seen(19, 0.1, first, "2")}, -1},
		{
			"does not recover if the view is more than 2 s old again at the end",
			[]event{seen(21, 4, first, "2"), commitOnly(97.9, first, "3")},
			-1,
		},
		{
			"recovers although the view lacks an update that is only 2 s old at the end",
			[]event{seen(21, 4, first, "2"), commitOnly(98, first, "3")},
			5,
		},
		{"recovers if the update is shown at the last instant of the record", []event{seen(21, 4, first, "2"), end(25)}, 5},
		{"does not recover if the record ends 1 ms before the update is shown", []event{seen(21, 4, first, "2"), end(24.999)}, -1},
		{
			"does not recover if the tenure ends before the update is shown",
			[]event{seen(21, 4, first, "2"), func(r *Record) { r.Tenures[0].To = 24 * s }},
			-1,
		},
		{"a missing update of another cluster does not postpone the recovery", []event{func(r *Record) {
			r.Commits = append(r.Commits, Commit{Begun: 21 * s, At: 21 * s, Cluster: "beta", Subject: first, Value: "1"})
		}, seen(22, 0.1, first, "2")}, 2.1},
		{
			"a lag within the limit that a lasting fault has raised does not postpone the recovery",
			[]event{slow, seen(21, 0.3, first, "2"), seen(23, 3, first, "3")},
			1.3,
		},
		{
			"a lag 1 ms above the limit that a lasting fault has raised postpones the recovery",
			[]event{slow, seen(21, 0.3, first, "2"), seen(23, 3.001, first, "3")},
			6.001,
		},
		{
			"a lag of 3 s postpones the recovery once the fault that raised the limit has ended",
			[]event{slow, func(r *Record) { r.Faults[0].To = 22 * s }, seen(21, 0.3, first, "2"), seen(23, 3, first, "3")},
			6,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRecord()
			for _, e := range test.events {
				e(r)
			}
			slices.SortStableFunc(r.Commits, func(a, b Commit) int { return int(a.At - b.At) })
			slices.SortStableFunc(r.Views, func(a, b View) int { return int(a.At - b.At) })
			took, ok := r.Recovery("alpha", 20*s)
			require.Equal(t, test.took >= 0, ok, "took %v", took)
			require.Equal(t, max(0, seconds(test.took)), took)
		})
	}
}

func TestRecoveryRequiresTenure(t *testing.T) {
	r := newRecord()
	seen(21, 1, first, "2")(r)
	_, ok := r.Recovery("beta", 20*s)
	require.False(t, ok)
	r.Tenures, r.Commits = []Tenure{{"alpha", 0, 10 * s}, {"alpha", 20 * s, -1}}, r.Commits[2:]
	took, ok := r.Recovery("alpha", 20*s)
	require.True(t, ok, "the tenure that begins with the fault")
	require.Equal(t, 2*s, took)
	// The recorder starts a tenure 1 ns late if the previous tenure has a view at the same instant.
	r.Tenures[1].From++
	took, ok = r.Recovery("alpha", 10*s)
	require.True(t, ok, "of the tenure before nothing is asked any more")
	require.Equal(t, 12*s, took)
}
