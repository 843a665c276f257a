package check

import (
	"fmt"
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

// In these histories, a manager gets 8 s to recover from a hang, and then 2 s more to close a watch that it has replaced.
func TestAbandonedWatchMustBeClosed(t *testing.T) {
	hung := hang("alpha", 20, 45)
	first, second := watch("alpha", "/k", 1, 45, 50), all(watch("alpha", "/k", 25, 45, 50), on("m3"))
	streams := func(n int) event { return func(r *record.Record) { r.Streams = n } }
	checkHistories(t, Leaks{}, []verdictCase{
		{
			name:    "passes if the old watch is closed when the new one opens",
			history: run(hung, watch("alpha", "/k", 1, 20, 25), second), want: record.Passed,
		},
		{
			name:    "passes if the old watch is closed exactly at its deadline",
			history: run(hung, watch("alpha", "/k", 1, 20, 30), second), want: record.Passed,
		},
		{
			name:    "fails if the manager keeps both the old and the new watch",
			history: run(hung, first, second),
			want:    record.Failed,
			evidence: []string{
				`^alpha: 2 watches of /k were open at once from 28\.000s to 45\.000s, although 1 would do: on alpha/m2 since 1\.000s, on ` +
					`alpha/m3 since 25\.000s; at 30\.000s alpha/m1 led`,
			},
		},
		{
			name:    "fails if the old watch is closed 100 ms after its deadline",
			history: run(hung, watch("alpha", "/k", 1, 20, 30.1), second),
			want:    record.Failed, evidence: []string{`2 watches of /k were open at once from 28\.000s to 30\.100s`},
		},
		{
			name:    "passes if clientv3 leaves an already cancelled watch open that gets no event",
			history: run(hung, watch("alpha", "/k", 1, 20, 25), second, watch("alpha", "/k", 25, 25, 50)), want: record.Passed,
		},
		{
			name:    "passes if clientv3 closes an already cancelled watch at its first event",
			history: run(hung, watch("alpha", "/k", 1, 20, 25), second, watch("alpha", "/k", 25, 45, 45)), want: record.Passed,
		},
		{
			name:    "passes with two watches if the manager had two before the fault",
			history: run(hung, first, all(watch("alpha", "/k", 2, 20, 25), on("m1")), second),
			want:    record.Passed,
		},
		{
			name:    "passes with two watches if the manager declares two streams",
			history: run(streams(2), hung, first, second), want: record.Passed,
		},
		{
			name: "fails with three watches if the manager declares two streams", history: run(streams(2), hung, first, second, second),
			want: record.Failed, evidence: []string{`3 watches of /k`, `although 2 would do`},
		},
		{
			name:    "passes if the two watches are for different keys",
			history: run(hung, first, all(watch("alpha", "/other", 25, 45, 50), on("m3"))),
			want:    record.Passed,
		},
		{
			name:    "passes if the two watches are in different clusters",
			history: run(hung, first, watch("beta", "/k", 25, 45, 50)), want: record.Passed,
		},
		{
			name:    "passes if the old watch stays open on a member that the manager cannot reach",
			history: run(hung, withEffect(record.Unreachable, "m2"), first, second),
			want:    record.Passed,
		},
		{
			name:    "fails if the old watch stays open after its member is reachable again",
			history: run(hang("alpha", 20, 30), withEffect(record.Unreachable, "m2"), first, second),
			want:    record.Failed, evidence: []string{`from 38\.000s to 50\.000s`},
		},
		{
			name:    "passes if the old watch stays open at the far end of a half-open connection",
			history: run(hung, withEffect(record.Silent, "m2"), first, second),
			want:    record.Passed,
		},
		{
			name:    "fails if the old watch stays open and only another member is silenced",
			history: run(hung, withEffect(record.Silent, "m1"), first, second),
			want:    record.Failed, evidence: []string{`2 watches of /k`},
		},
		{name: "passes if the manager opens a second watch without a fault", history: run(first, second), want: record.Passed},
		{
			name:    "fails if the number of watches keeps growing without a fault",
			history: run(first, watch("alpha", "/k", 25, 45, 50), watch("alpha", "/k", 40, 45, 50)),
			want:    record.Failed,
			evidence: []string{`^alpha: more and more watches of /k were open while nothing was wrong: up to 1 from 6\.200s on, 2 from ` +
				`20\.800s on, and 3 from 35\.400s to 50\.000s; at 50\.000s`},
		},
		{
			name:    "passes if the number of watches grows and then levels off",
			history: run(first, watch("alpha", "/k", 25, 45, 50), watch("alpha", "/k", 30, 45, 50)), want: record.Passed,
		},
		{
			name:    "passes if one watch closes at the instant when its replacement opens",
			history: run(first, watch("alpha", "/j", 1, 20, 30), watch("alpha", "/j", 30, 45, 50)), want: record.Passed,
		},
		{
			name:    "ignores a watch that was closed before the tenure",
			history: run(tenures("alpha", 10, never), watch("alpha", "/k", 1, 5, 8), hung, first),
			want:    record.Passed,
		},
		{
			name: "fails if both the old and the new watch are never closed",
			history: run(hung, watch("alpha", "/k", 1, 20, never), all(watch("alpha", "/k", 25, 45, never),
				on("m3"))), want: record.Failed, evidence: []string{`2 watches of /k were open at once from 28\.000s to 45\.000s`},
		},
	})
}

// BenchmarkWatchedKeys looks for extra watches in a manager that watches many single keys. Ten times the keys should take about ten times
// as long.
func BenchmarkWatchedKeys(b *testing.B) {
	for _, keys := range []int{1000, 10000} {
		events := []event{hang("alpha", 20, 45)}
		for i := range keys {
			events = append(events, watch("alpha", fmt.Sprint("/k/", i), 1, 45, 50))
		}
		r := run(events...)
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			for b.Loop() {
				newManagers(r)[0].tenures[0].tooManyWatches()
			}
		})
	}
}
