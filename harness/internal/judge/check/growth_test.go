package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// logged applies change to the log of what the manager exchanged with cluster alpha.
func logged(change func(*delivery.Log)) event {
	return func(r *record.Record) {
		if r.Deliveries == nil {
			r.Deliveries = map[string]*delivery.Log{"alpha": delivery.New()}
		}
		change(r.DeliveryLog("alpha"))
	}
}

// lists adds a probe for each second of a period. Key b gets a new value every second. Each probe lists the values that b has had since the
// second oldest, but no more than the newest most of them.
func lists(from, to, oldest, most int) event {
	return logged(func(l *delivery.Log) {
		for s := from; s <= to; s++ {
			count, begun := min(s-oldest+1, most), at(float64(s))
			l.RecordListing("b", delivery.Listing{From: begun, To: begun + at(0.1), Count: count, Oldest: s - count + 1, Newest: s})
		}
	})
}

func TestOldValuesFailOnlyIfAReloadClearsThem(t *testing.T) {
	const unbounded = 100
	key := delivery.Range{Key: "b"}
	read := logged(func(l *delivery.Log) { l.Updates = append(l.Updates, delivery.Update{Range: key, At: at(20.5)}) })
	reload := all(read, logged(func(l *delivery.Log) { l.Starts = append(l.Starts, delivery.Start{Range: key, At: at(20.6)}) }))
	grown, cleared := lists(10, 20, 10, unbounded), lists(21, 30, 21, unbounded)
	checkHistories(t, Leaks{}, []verdictCase{
		{
			name: "fails if a list of 11 values is cleared by a reload of the key", history: run(grown, reload, cleared),
			want:     record.Failed,
			evidence: []string{`^alpha: its probe listed 11 values of b side by side at 20\.100s, and dropped .*; it listed 1 at 21\.100s`},
		},
		{
			name:    "passes if the list has only 4 values before the reload",
			history: run(lists(17, 20, 17, unbounded), reload, cleared), want: record.Passed,
		},
		{
			name:    "passes if the list keeps growing after the reload like an audit log",
			history: run(lists(10, 30, 10, unbounded), reload), want: record.Passed,
		},
		{
			name:    "passes if a list that is capped at 8 values is cleared by a reload",
			history: run(lists(10, 20, 10, 8), reload, cleared), want: record.Passed,
		},
		{
			name:    "passes if the list has its old values again after the reload",
			history: run(grown, reload, lists(35, 35, 10, 12)), want: record.Passed,
		},
		{name: "passes if the list is cleared after a read without a new watch", history: run(grown, read, cleared), want: record.Passed},
		{
			name:    "passes if the list is also cleared at another time without a reload",
			history: run(grown, reload, cleared, lists(31, 35, 31, unbounded)), want: record.Passed,
		},
		{
			name:    "passes if the key was deleted before the list was cleared",
			history: run(grown, commit("alpha", 20.3, "b", ""), reload, cleared), want: record.Passed,
		},
		{
			name:    "passes if the program restarted before the list was cleared",
			history: run(tenures("alpha", 0, 20.2, 20.4, never), grown, reload, cleared), want: record.Passed,
		},
		{
			name:    "passes if a probe had already listed no values before the reload",
			history: run(grown, lists(20, 20, 0, 0), reload, cleared), want: record.Passed,
		},
	})
}

func TestLeasesAbandonedInAFaultDoNotCount(t *testing.T) {
	pile := logged(func(l *delivery.Log) {
		for s := 20.0; s < 25; s++ {
			l.Abandoned = append(l.Abandoned, delivery.AbandonedLease{Key: "b", From: at(s), To: at(s + 9)})
		}
	})
	checkHistories(t, Leaks{}, []verdictCase{
		{
			name:    "fails if 5 unused leases are alive at once without a fault",
			history: run(pile), want: record.Failed, evidence: []string{`5 of its leases were alive without a key at 24\.000s`},
		},
		{
			name:    "fails if the unused leases pile up before the program's first tenure",
			history: run(pile, tenures("beta"), tenures("alpha", 25, never)), want: record.Failed,
		},
		{
			name:    "passes if the unused leases pile up between two tenures",
			history: run(pile, tenures("alpha", 0, 19, 25, never)), want: record.Passed,
		},
		{name: "passes if the unused leases pile up during a fault", history: run(pile, hang("alpha", 22, 30)), want: record.Passed},
	})
}
