package diagnosis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestTrialDiagnosesOneOfTwoInstances(t *testing.T) {
	for _, c := range []struct {
		fault string
		lacks trial.Fact
		want  string
	}{
		{"EndWatch", trial.Watches, "watch-not-reopened"},
		{"CompactWatch", trial.Watches, "compacted-revision"},
		{"LoseLeaseBeforeWrite", trial.Keys, "lease-not-replaced"},
	} {
		t.Run(c.fault, func(t *testing.T) {
			item := trial.Item{Fact: c.lacks, Cluster: "alpha", Name: "/shop/*"}
			r := &record.Record{
				Run:     &record.Run{Timing: bound.Production(), End: 80 * time.Second},
				Manager: 1, ManagerClose: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
			}
			r.Trial = &trial.Record{
				Baseline:        trial.Baseline{Least: trial.State{item: 2}},
				Hit:             trial.Hit{Fault: c.fault, Manager: 1},
				From:            time.Second,
				Limit:           75 * time.Second,
				Samples:         []trial.Sample{{At: time.Second, State: trial.State{item: 1}}},
				RepeatedEarlier: true,
			}
			diagnose := func() string {
				verdicts := []record.Verdict{{Oracle: "recovery", Outcome: record.Failed, Rule: rule.NotBack, At: r.End}}
				Apply(r, verdicts)
				return verdicts[0].Diagnosis
			}

			require.Equal(t, c.want, diagnose())

			r.Trial.Repeated = true
			require.Empty(t, diagnose(), "it has asked again, so it may have the fix")
		})
	}
}
