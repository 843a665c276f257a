package oracle

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

// A manager may take two seconds to attach in these histories, and eight to recover from a hang.
func TestAbandonedWatchMustBeClosed(t *testing.T) {
	hung := hang("alpha", 20, 45)
	first, second := watch("alpha", "/k", 1, 45, 50), all(watch("alpha", "/k", 25, 45, 50), on("m3"))
	streams := func(n int) event { return func(r *record.Record) { r.Streams = n } }
	checkHistories(t, Leaks{}, []verdictCase{
		{name: "it moves", history: run(hung, watch("alpha", "/k", 1, 20, 25), second), want: record.Passed},
		{name: "it closes the old watch in time", history: run(hung, watch("alpha", "/k", 1, 20, 30), second), want: record.Passed},
		{
			name:    "it keeps both",
			history: run(hung, first, second),
			evidence: []string{
				`^alpha: 2 watches of /k were open at once from 28\.000s to 45\.000s, although 1 would do: on alpha/m2 since 1\.000s, on ` +
					`alpha/m3 since 25\.000s; at 30\.000s alpha/m1 led`,
			},
		},
		{
			name: "it closes the old one a moment too late", history: run(hung, watch("alpha", "/k", 1, 20, 30.1), second),
			evidence: []string{`2 watches of /k were open at once from 28\.000s to 30\.100s`},
		},
		{
			name:    "clientv3 has created one that was cancelled",
			history: run(hung, watch("alpha", "/k", 1, 20, 25), second, watch("alpha", "/k", 25, 25, 50)), want: record.Passed,
		},
		{
			name:    "and closes it at the first event",
			history: run(hung, watch("alpha", "/k", 1, 20, 25), second, watch("alpha", "/k", 25, 45, 45)), want: record.Passed,
		},
		{
			name: "it had two before the fault", history: run(hung, first, all(watch("alpha", "/k", 2, 20, 25), on("m1")), second),
			want: record.Passed,
		},
		{name: "it says that it keeps two", history: run(streams(2), hung, first, second), want: record.Passed},
		{
			name: "it says two and keeps three", history: run(streams(2), hung, first, second, second),
			evidence: []string{`3 watches of /k`, `although 2 would do`},
		},
		{
			name: "of two keys each has its own", history: run(hung, first, all(watch("alpha", "/other", 25, 45, 50), on("m3"))),
			want: record.Passed,
		},
		{name: "of two clusters too", history: run(hung, first, watch("beta", "/k", 25, 45, 50)), want: record.Passed},
		{
			name:    "a member that cannot be reached does not know",
			history: run(hung, withEffect(record.Unreachable, "m2"), first, second),
			want:    record.Passed,
		},
		{
			name:     "once it can be reached it knows",
			history:  run(hang("alpha", 20, 30), withEffect(record.Unreachable, "m2"), first, second),
			evidence: []string{`from 38\.000s to 50\.000s`},
		},
		{
			name:    "a watch on a half-open connection stays open at the member",
			history: run(hung, withEffect(record.Silent, "m2"), first, second),
			want:    record.Passed,
		},
		{
			name: "one on another member does not", history: run(hung, withEffect(record.Silent, "m1"), first, second),
			evidence: []string{`2 watches of /k`},
		},
		{name: "without a fault the first watches are usual", history: run(first, second), want: record.Passed},
		{
			name:    "without a fault they become more and more",
			history: run(first, watch("alpha", "/k", 25, 45, 50), watch("alpha", "/k", 40, 45, 50)),
			evidence: []string{`^alpha: more and more watches of /k were open while nothing was wrong: up to 1 from 6\.200s on, 2 from ` +
				`20\.800s on, and 3 from 35\.400s to 50\.000s; at 50\.000s`},
		},
		{
			name:    "they become more, and then no more",
			history: run(first, watch("alpha", "/k", 25, 45, 50), watch("alpha", "/k", 30, 45, 50)), want: record.Passed,
		},
		{
			name:    "two at the instant of a change are allowed",
			history: run(first, watch("alpha", "/j", 1, 20, 30), watch("alpha", "/j", 30, 45, 50)), want: record.Passed,
		},
		{
			name: "a watch before the tenure", history: run(tenures("alpha", 10, never), watch("alpha", "/k", 1, 5, 8), hung, first),
			want: record.Passed,
		},
		{name: "left open to the end", history: run(hung, watch("alpha", "/k", 1, 20, never), all(watch("alpha", "/k", 25, 45, never),
			on("m3"))), evidence: []string{`2 watches of /k were open at once from 28\.000s to 45\.000s`}},
	})
}
