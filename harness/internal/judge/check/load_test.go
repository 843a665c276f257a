package check

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness/record"
)

// requireCheckpoints declares that the workload writes a checkpoint every two load intervals, which is 1 s. The check adds the 8 s of a
// failover, so it allows a gap of 9 s between two checkpoints.
func requireCheckpoints(r *record.Record) { r.Kinds[0].Every = 2 }

// oneCluster removes all clusters but one from the run.
func oneCluster(r *record.Record) {
	r.Clusters, r.Tenures = r.Clusters[:1], r.Tenures[:1]
}

func pauseLoad(cluster string, from, to float64) event {
	return func(r *record.Record) {
		r.LoadPauses = append(r.LoadPauses, record.LoadPause{Cluster: cluster, From: at(from), To: at(to)})
	}
}

// external marks the run as one against existing clusters, which the harness did not start.
func external(r *record.Record) { r.Beside = at(10) }

func TestWorkloadMustKeepWriting(t *testing.T) {
	checkHistories(t, Load{}, []verdictCase{
		{
			name:    "is skipped for a manager that never had a cluster",
			history: run(requireCheckpoints, tenures("alpha"), tenures("beta")), want: record.Skipped,
		},
		{name: "passes without writes if no kind of entry has to be written regularly", history: run(oneCluster), want: record.Passed},
		{
			name: "is not judged if nothing is written to an external cluster", history: run(oneCluster, external),
			want: record.NotJudged, evidence: []string{`^nothing that the programs show was written`},
		},
		{
			name:    "passes if anything at all is written to an external cluster",
			history: run(oneCluster, external, steady("alpha", 1, 2, 0.1)), want: record.Passed,
		},
		{
			name:    "passes if a checkpoint is written every second",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 50, 0.1)), want: record.Passed,
		},
		{
			name:    "is not judged if no checkpoint is ever written",
			history: run(requireCheckpoints, oneCluster),
			want:    record.NotJudged,
			evidence: []string{
				`^alpha: nothing of kind checkpoint was written from 0\.000s to 50\.000s, so the view cannot be checked$`,
			},
		},
		{
			name: "is not judged if only entries of another kind are written",
			history: run(requireCheckpoints, oneCluster, func(r *record.Record) {
				for s := range 50 {
					seen("alpha", float64(s), 0.1, "b", "1")(r)
				}
			}),
			want: record.NotJudged, evidence: []string{`nothing of kind checkpoint`},
		},
		{
			name:    "is not judged if only one of two clusters gets writes",
			history: run(requireCheckpoints, steady("alpha", 1, 50, 0.1)),
			want:    record.NotJudged, evidence: []string{`^beta: nothing of kind checkpoint`},
		},
		{
			name:    "passes with a gap of exactly the allowed 9 s between writes",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), steady("alpha", 29, 50, 0.1)),
			want:    record.Passed,
		},
		{
			name:    "is not judged with a gap of 10 s between writes",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), steady("alpha", 30, 50, 0.1)),
			want:    record.NotJudged, evidence: []string{`from 20\.000s to 30\.000s`},
		},
		{
			name:    "is not judged if the writes stop 10 s before the end",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 40, 0.1)),
			want:    record.NotJudged, evidence: []string{`from 40\.000s to 50\.000s`},
		},
		{
			name:    "is not judged if the first write comes after 10 s",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 10, 50, 0.1)),
			want:    record.NotJudged, evidence: []string{`from 0\.000s to 10\.000s`},
		},
		{
			name: "passes if a load pause covers the gap between writes",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("alpha", 21, 39),
				steady("alpha", 40, 50, 0.1)),
			want: record.Passed,
		},
		{
			name:    "passes if the load is paused until the end",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("alpha", 21, never)),
			want:    record.Passed,
		},
		{
			name: "is not judged if the first write comes 10 s after a load pause",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("alpha", 25, 26),
				steady("alpha", 36, 50, 0.1)),
			want: record.NotJudged, evidence: []string{`from 26\.000s to 36\.000s`},
		},
		{
			name: "is not judged if the writes stop 11 s before a load pause",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("alpha", 31, 32),
				steady("alpha", 33, 50, 0.1)),
			want: record.NotJudged, evidence: []string{`from 20\.000s to 31\.000s`},
		},
		{
			name: "is not judged if only another cluster's load is paused during the gap",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), pauseLoad("beta", 21, 39),
				steady("alpha", 40, 50, 0.1)),
			want: record.NotJudged,
		},
		{
			name: "passes if an outage explains the gap between writes",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), noReads("alpha", 20, 35),
				steady("alpha", 44, 50, 0.1)),
			want: record.Passed,
		},
		{
			name: "passes if a fault makes etcd refuse writes during the gap",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1),
				fault("alpha", "Alarm", 20, 45, record.FailoverBound{}),
				func(r *record.Record) { r.Faults[0].Scope.ReadOnly = true }, steady("alpha", 45, 50, 0.1)),
			want: record.Passed,
		},
		{
			name: "passes if the gap contains an outage with a load pause inside it",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), noReads("alpha", 20, 35), pauseLoad("alpha", 25, 30),
				steady("alpha", 44, 50, 0.1)),
			want: record.Passed,
		},
		{
			name:    "is not judged if the manager's second tenure has no writes",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 20, 0.1), tenures("alpha", 0, 20, 30, never)),
			want:    record.NotJudged, evidence: []string{`from 30\.000s to 50\.000s`},
		},
		{
			name: "passes if the gap lies between two tenures",
			history: run(requireCheckpoints, oneCluster, steady("alpha", 1, 10, 0.1), tenures("alpha", 0, 15, 30, never),
				steady("alpha", 31, 50, 0.1)),
			want: record.Passed,
		},
	})
}
