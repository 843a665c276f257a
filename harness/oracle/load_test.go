package oracle

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

// requireCheckpoints requires checkpoints every two load intervals, so that they may be 1 s + 8 s apart. It requires no backends.
func requireCheckpoints(r *record.Record) { r.Kinds[0].Every = 2 }

// oneCluster removes all clusters but one from the run.
func oneCluster(r *record.Record) {
	r.Clusters, r.Tenures = r.Clusters[:1], r.Tenures[:1]
}

func pauseLoad(cluster string, from, to float64) event {
	return func(r *record.Record) {
		r.Rests = append(r.Rests, record.Rest{Cluster: cluster, From: at(from), To: at(to)})
	}
}

// external makes the clusters external.
func external(r *record.Record) { r.Beside = at(10) }

func TestWorkloadMustKeepWriting(t *testing.T) {
	checkHistories(t, Load{}, []verdictCase{
		{name: "no cluster", history: run(requireCheckpoints, tenures("alpha"), tenures("beta")), want: record.NotAsked},
		{name: "no kind is due", history: run(oneCluster), want: record.Passed},
		{
			name: "external cluster without writes", history: run(oneCluster, external),
			want: record.NotJudged, evidence: []string{`^nothing that the programs show was written`},
		},
		{name: "external cluster with one write", history: run(oneCluster, external, steady("alpha", 1, 2, 0.1)), want: record.Passed},
		{name: "written all the time", history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 50, 0.1)), want: record.Passed},
		{
			name:    "never written",
			history: run(requireCheckpoints, oneCluster),
			want:    record.NotJudged,
			evidence: []string{
				`^alpha: nothing of kind checkpoint was written from 0\.000s to 50\.000s, so the view cannot be checked$`,
			},
		},
		{
			name: "another kind is written",
			history: run(requireCheckpoints, oneCluster, func(r *record.Record) {
				for s := range 50 {
					seen("alpha", float64(s), 0.1, "b", "1")(r)
				}
			}),
			want: record.NotJudged, evidence: []string{`nothing of kind checkpoint`},
		},
		{
			name:    "in every cluster",
			history: run(requireCheckpoints, steady("alpha", 1, 50, 0.1)),
			want:    record.NotJudged, evidence: []string{`^beta: nothing of kind checkpoint`},
		},
		{
			name:    "a gap as long as allowed",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), steady("alpha", 29, 50, 0.1)),
			want:    record.Passed,
		},
		{
			name:    "a gap longer than that",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), steady("alpha", 30, 50, 0.1)),
			want:    record.NotJudged, evidence: []string{`from 20\.000s to 30\.000s`},
		},
		{
			name:    "a writer that dies in the end",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 40, 0.1)),
			want:    record.NotJudged, evidence: []string{`from 40\.000s to 50\.000s`},
		},
		{
			name:    "one that begins late",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 10, 50, 0.1)),
			want:    record.NotJudged, evidence: []string{`from 0\.000s to 10\.000s`},
		},
		{
			name: "at rest",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("alpha", 21, 39),
				steady("alpha", 40, 50, 0.1)),
			want: record.Passed,
		},
		{
			name:    "at rest until the end",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("alpha", 21, never)),
			want:    record.Passed,
		},
		{
			name: "a rest does not count, what is before and after does",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("alpha", 25, 26),
				steady("alpha", 36, 50, 0.1)),
			want: record.NotJudged, evidence: []string{`from 26\.000s to 36\.000s`},
		},
		{
			name: "too long before a rest",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("alpha", 31, 32),
				steady("alpha", 33, 50, 0.1)),
			want: record.NotJudged, evidence: []string{`from 20\.000s to 31\.000s`},
		},
		{
			name: "another cluster's rest",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("beta", 21, 39),
				steady("alpha", 40, 50, 0.1)),
			want: record.NotJudged,
		},
		{
			name: "without a quorum",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), noReads("alpha", 20, 35),
				steady("alpha", 44, 50, 0.1)),
			want: record.Passed,
		},
		{
			name: "while a fault refuses writes",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), fault("alpha", "Alarm", 20, 45, record.Allowance{}),
				func(r *record.Record) { r.Faults[0].Scope.ReadOnly = true }, steady("alpha", 45, 50, 0.1)),
			want: record.Passed,
		},
		{
			name: "a rest within a loss of the quorum",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), noReads("alpha", 20, 35), pauseLoad("alpha", 25, 30),
				steady("alpha", 44, 50, 0.1)),
			want: record.Passed,
		},
		{
			name:    "in every tenure",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), tenures("alpha", 0, 20, 30, never)),
			want:    record.NotJudged, evidence: []string{`from 30\.000s to 50\.000s`},
		},
		{
			name: "not between two tenures",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 10, 0.1), tenures("alpha", 0, 15, 30, never),
				steady("alpha", 31, 50, 0.1)),
			want: record.Passed,
		},
	})
}
