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
				verdicts := []record.Verdict{{Check: "recovery", Outcome: record.Failed, Rule: rule.NotBack, At: r.End}}
				Apply(r, verdicts)
				return verdicts[0].Diagnosis
			}

			require.Equal(t, c.want, diagnose())

			r.Trial.Repeated = true
			require.Empty(t, diagnose(), "it has asked again, so it may have the fix")
		})
	}
}

func TestLostLeasesAreDiagnosedPerInstance(t *testing.T) {
	keys := trial.Item{Fact: trial.Keys, Cluster: "alpha", Name: "/shop/*"}
	leaders := trial.Item{Fact: trial.Leaders}
	for name, c := range map[string]struct {
		state        trial.State
		withoutLease []int
		want         string
	}{
		"neither asks":            {trial.State{}, []int{1, 2}, "It did not ask for a new lease."},
		"one asks":                {trial.State{keys: 1, leaders: 1}, []int{2}, "Instance 2 did not ask for a new lease."},
		"one asks, but is broken": {trial.State{}, []int{2}, ""},
		"both ask":                {trial.State{keys: 1, leaders: 1}, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := &record.Record{Run: &record.Run{}}
			r.Trial = &trial.Record{
				Baseline:     trial.Baseline{Least: trial.State{keys: 2, leaders: 1}},
				Hit:          trial.Hit{Fault: "LoseLease"},
				Limit:        time.Minute,
				Samples:      []trial.Sample{{State: c.state}},
				Repeated:     len(c.withoutLease) < 2,
				WithoutLease: c.withoutLease,
			}
			f := &failure{Record: r, v: record.Verdict{Rule: rule.NotBack}}
			_, fact := f.trialDiagnosis()
			require.Equal(t, c.want, fact)
		})
	}
}
