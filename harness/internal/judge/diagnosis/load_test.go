package diagnosis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestExitIsBlamedOnAnErrorOnlyNearAFault(t *testing.T) {
	for _, c := range []struct {
		name, trigger string
		at            time.Duration
		want          string
	}{
		{"during the fault", "", 7 * time.Second, "exits-on-error"},
		{"before it", "", 2 * time.Second, ""},
		{"long after it", "", 90 * time.Second, ""},
		{"although it is restarted", rule.Supervised, 7 * time.Second, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			scope := record.ScopeOf("alpha", record.Crippled, "m1")
			kill := record.Fault{Name: "Kill", Scope: scope, From: 5 * time.Second, To: 9 * time.Second}
			r := &record.Record{
				Run:     &record.Run{Timing: bound.Production(), End: 100 * time.Second, Faults: []record.Fault{kill}},
				Manager: 1, Outlives: true, ManagerClose: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
			}
			verdicts := []record.Verdict{{Oracle: run.NoCrash.String(), Outcome: record.Failed, Trigger: c.trigger, At: c.at}}
			Apply(r, verdicts)
			require.Equal(t, c.want, verdicts[0].Diagnosis)
		})
	}
}
