package record

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The fault begins at 20 s, and the load pauses from 22 s to 40 s. An update from 21 s is shown late.
func TestStallDuringALoadPauseCounts(t *testing.T) {
	history := func(healed, lag float64) *Record {
		r := newRecord(newFault(20*s, seconds(healed)))
		r.LoadPauses = []LoadPause{{"alpha", 22 * s, 40 * s}}
		seen(20.5, 0.1, second, "2")(r)
		seen(21, lag, first, "2")(r)
		seen(41, 0.1, second, "3")(r)
		return r
	}

	require.Equal(t, seconds(3.5), history(50, 2.5).Recoveries()[0].Took, "the view catches up during the pause")
	require.Equal(t, seconds(0.6), history(50, 0.1).Recoveries()[0].Took, "the view does not stall")

	untilHealed := history(25, 4).AllRecoveries("")[0]
	require.Negative(t, untilHealed.Took, "the view catches up only when the fault ends")
	require.Equal(t, 4*s, untilHealed.MaxAge())
}

func TestRecoveriesMeasureEachChange(t *testing.T) {
	hang := func(from, to float64) event {
		return func(r *Record) {
			f := newFault(seconds(from), seconds(to))
			f.Bound = FailoverBound{Name: "hung leader", Recovery: 10 * s} // A custom fault may set its own failover bound like this.
			f.Name, f.Bound.Name = "HangDisk", "hung leader"
			r.Faults = append(r.Faults, f)
		}
	}
	begun := Recovered{Cluster: "alpha", Fault: "HangDisk", Bound: "hung leader", At: 20 * s, Allowed: 10 * s}
	healed := Recovered{Cluster: "alpha", Fault: "HangDisk", Healed: true, Bound: "hung leader", At: 50 * s, Allowed: 10 * s}
	took := func(one Recovered, n float64) Recovered {
		one.Took = seconds(n)
		return one
	}
	late := func(one Recovered) Recovered {
		one.Took = -1
		return one
	}
	for _, test := range []struct {
		name   string
		events []event
		want   []Recovered
	}{
		{"measures one recovery from the fault's start and one from its end", []event{
			hang(20, 50), seen(21, 3, first, "2"), seen(51, 1, first, "3"), seen(60, 0.1, first, "4"),
		}, []Recovered{took(begun, 4), took(healed, 2)}},
		{
			"marks a recovery as missed if it takes longer than the failover bound",
			[]event{hang(20, 50), seen(21, 20, first, "2"), seen(51, 0.1, second, "3")},
			[]Recovered{late(begun), took(healed, 1.1)},
		},
		{
			"measures only from the heal if the fault ends before the view is fresh",
			[]event{hang(20, 22), seen(21, 3, first, "2"), seen(23, 2, second, "3")},
			[]Recovered{{
				Cluster: "alpha", Fault: "HangDisk", Healed: true, Bound: "hung leader", At: 22 * s, Took: 3 * s,
				Allowed: 10 * s,
			}},
		},
		{
			"keeps a recovery if the view stalls again during a later outage",
			[]event{
				hang(20, 50), seen(21, 3, first, "2"), seen(51, 0.1, second, "3"), controlReads(25*s, 27*s, -1, "m1"),
				controlReads(27*s, 28*s, 0, "m1"), seen(26, 3, first, "3"),
			},
			[]Recovered{took(begun, 4), took(healed, 1.1)},
		},
		{
			"marks a recovery as missed if the view stalls again after the failover bound",
			[]event{hang(20, 50), seen(21, 1, first, "2"), seen(40, 3, first, "3")},
			[]Recovered{late(begun)},
		},
		{
			"measures until the end of the second stall if both lie within the failover bound",
			[]event{hang(20, 50), seen(21, 3, first, "2"), seen(25, 3, first, "3")},
			[]Recovered{took(begun, 8)},
		},
		{"measures nothing if the first commit comes long after the fault began", []event{hang(20, 50), seen(45, 0.1, first, "2")}, nil},
		{
			"measures nothing if the fault is healed within the failover bound and no commit follows",
			[]event{hang(20, 29), seen(21, 3, first, "2"), seen(25, 3, first, "3")},
			nil,
		},
		{
			"measures only from the heal if the fault began during startup",
			[]event{hang(0, 50), seen(51, 0.1, second, "3")},
			[]Recovered{took(healed, 1.1)},
		},
		{
			"measures only from the fault's start if nothing is committed after the heal",
			[]event{hang(20, 50), seen(21, 3, first, "2")},
			[]Recovered{took(begun, 4)},
		},
		{
			"measures nothing for a fault on another cluster",
			[]event{hang(20, 50), func(r *Record) { r.Faults[0].Scope.Cluster = "beta" }, seen(21, 3, first, "2")},
			nil,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRecord()
			for _, e := range test.events {
				e(r)
			}
			slices.SortStableFunc(r.Commits, func(a, b Commit) int { return int(a.At - b.At) })
			slices.SortStableFunc(r.Views, func(a, b View) int { return int(a.At - b.At) })
			require.Equal(t, test.want, r.Recoveries())
		})
	}
}
