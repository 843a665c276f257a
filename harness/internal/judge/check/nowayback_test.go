package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestViewMustNotRollBack(t *testing.T) {
	checkHistories(t, NoWayBack{}, []verdictCase{
		{
			name:    "is skipped if the manager never showed a view",
			history: run(), want: record.Skipped, evidence: []string{`^no view was shown$`},
		},
		{
			name:    "passes if the revision only rises or stays the same",
			history: run(showAt("alpha", 1, "t", "9", 5), showAt("alpha", 2, "u", "1", 5), showAt("alpha", 3, "t", "10", 6)),
			want:    record.Passed, evidence: []string{`^3 views in order$`},
		},
		{
			name:    "passes if a later view of another cluster has a lower revision",
			history: run(showAt("alpha", 1, "t", "9", 500), showAt("beta", 2, "t", "1", 5)),
			want:    record.Passed,
		},
		{
			name: "fails if the view's revision decreases",
			history: run(showAt("alpha", 10, "t", "1", 120), showAt("alpha", 12, "u", "1", 90), showAt("alpha", 13, "v", "1", 20),
				watch("alpha", "/k", 0, 12, never)),
			want: record.Failed,
			evidence: []string{
				`^alpha: etcd had no update yet, but in the view the revision went back from 120 to 90 at 12\.000s; ` +
					`at 12\.000s alpha/m1 led, the watch was on alpha/m2; this is the first of 2 violations$`,
			},
		},
		{
			name:    "counts a second violation while the revision stays below its earlier maximum",
			history: run(showAt("alpha", 10, "t", "1", 120), showAt("alpha", 12, "u", "1", 90), showAt("alpha", 13, "v", "1", 110)),
			want:    record.Failed, evidence: []string{`this is the first of 2 violations`},
		},
		{
			name:    "passes if one view in between reports no revision",
			history: run(showAt("alpha", 10, "t", "1", 120), showAt("alpha", 12, "u", "1", 0), showAt("alpha", 13, "v", "1", 121)),
			want:    record.Passed,
		},
		{
			name:    "fails if a checkpoint goes back from 100 to 99",
			history: run(seen("alpha", 10, 0.1, "t", "99"), seen("alpha", 11, 0.1, "t", "100"), show("alpha", 12, "t", "99")),
			want:    record.Failed,
			evidence: []string{`^alpha: etcd had checkpoint t = 100 .*, but in the view ` +
				`checkpoint t went back from 100 to 99 at 12\.000s;`},
		},
		{
			name: "fails if a checkpoint vanishes and returns with a lower value",
			history: run(seen("alpha", 9, 0.1, "t", "8"), seen("alpha", 10, 0.1, "t", "9"), show("alpha", 11, "t", ""),
				show("alpha", 12, "t", "8")),
			want: record.Failed, evidence: []string{`in the view checkpoint t went back from 9 to 8 at 12\.000s`},
		},
		{
			name:    "passes if etcd deletes a checkpoint and creates it again with a lower value",
			history: run(seen("alpha", 10, 0.1, "t", "9"), seen("alpha", 11, 0.1, "t", ""), seen("alpha", 12, 0.1, "t", "8")),
			want:    record.Passed,
		},
		{
			name:    "fails if an entry returns to an older value",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", "2"), show("alpha", 20, "b", "1")),
			want:    record.Failed,
			evidence: []string{
				`^alpha: etcd had backend b = 2 \(revision 2, committed at 11\.000s\), but in the view ` +
					`backend b went back from 2 to 1, an older value, at 20\.000s; at 20\.000s`,
			},
		},
		{
			name: "fails if an entry vanishes and returns with an older value",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", "2"), show("alpha", 19, "b", ""),
				show("alpha", 20, "b", "1")),
			want: record.Failed, evidence: []string{`backend b went back from none to 1, an older value, at 20\.000s`},
		},
		{
			name:    "fails if a deleted entry reappears with its old value",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", ""), show("alpha", 20, "b", "1")),
			want:    record.Failed, evidence: []string{`backend b went back from none to 1, an older value`},
		},
		{
			name: "passes if an older value was committed again",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", "2"), seen("alpha", 20, 0.1, "b", "1"),
				seen("alpha", 21, 0.1, "b", "2")),
			want: record.Passed,
		},
		{
			name: "fails if an older value is shown just before its writer begins to write it again",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", "2"), commit("alpha", 20, "b", "1"), begunAt(19),
				show("alpha", 18.9, "b", "1")),
			want: record.Failed, evidence: []string{`backend b went back from 2 to 1, an older value, at 18\.900s`},
		},
		{
			name: "passes if an older value is shown just as its writer begins to write it again",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", "2"), commit("alpha", 20, "b", "1"), begunAt(19),
				show("alpha", 19, "b", "1")),
			want: record.Passed,
		},
		{
			name:    "passes if the view returns to the current value after showing an uncommitted one",
			history: run(seen("alpha", 10, 0.1, "b", "1"), show("alpha", 11, "b", "x"), show("alpha", 12, "b", "1")),
			want:    record.Passed,
		},
		{
			name:    "ignores a rollback after Close was called",
			history: run(showAt("alpha", 10, "t", "9", 9), showAt("alpha", 50, "t", "1", 1)),
			want:    record.Passed,
		},
		{
			name: "passes if a new tenure starts with an older revision and older values",
			history: run(seen("alpha", 10, 0.1, "b", "1"), seen("alpha", 11, 0.1, "b", "2"), showAt("alpha", 12, "t", "9", 12),
				tenures("alpha", 0, 20, 30, never), showAt("alpha", 30, "b", "1", 2), showAt("alpha", 31, "t", "8", 3)),
			want: record.Passed, evidence: []string{`^5 views in order$`},
		},
		{
			name: "fails for a rollback in the first of two tenures",
			history: run(showAt("alpha", 12, "t", "9", 12), showAt("alpha", 13, "t", "9", 11), tenures("alpha", 0, 20, 30, never),
				showAt("alpha", 30, "t", "9", 12)),
			want:     record.Failed,
			evidence: []string{`no update yet, but in the view the revision went back from 12 to 11 at 13\.000s; at 13\.000s [^;]*$`},
		},
		{
			name: "fails for a rollback in the second of two tenures",
			history: run(showAt("alpha", 12, "t", "9", 5), tenures("alpha", 0, 20, 30, never), showAt("alpha", 31, "t", "9", 12),
				showAt("alpha", 32, "t", "9", 11)),
			want:     record.Failed,
			evidence: []string{`no update yet, but in the view the revision went back from 12 to 11 at 32\.000s; at 32\.000s [^;]*$`},
		},
		{
			name: "ignores a rollback between two tenures",
			history: run(showAt("alpha", 10, "t", "9", 9), tenures("alpha", 0, 20, 30, never), showAt("alpha", 20, "t", "1", 1),
				showAt("alpha", 25, "t", "1", 1)),
			want: record.Passed, evidence: []string{`^1 view in order$`},
		},
	})
}
