package diagnosis

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestExitIsBlamedOnAnErrorOnlyNearAFault(t *testing.T) {
	for _, c := range []struct {
		name, trigger string
		at            time.Duration
		want          string
	}{
		{"blames an error if the program exits during the fault", "", 7 * time.Second, "exits-on-error"},
		{"gives no diagnosis if the program exits before the fault", "", 2 * time.Second, ""},
		{"gives no diagnosis if the program exits long after the fault", "", 90 * time.Second, ""},
		{"gives no diagnosis if a supervisor restarts the program", rule.Supervised, 7 * time.Second, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			scope := record.ScopeOf("alpha", record.Crippled, "m1")
			kill := record.Fault{Name: "Kill", Scope: scope, From: 5 * time.Second, To: 9 * time.Second}
			r := &record.Record{
				Run:     &record.Run{Timing: bound.Production(), End: 100 * time.Second, Faults: []record.Fault{kill}},
				Manager: 1, Outlives: true, ManagerClose: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
			}
			verdicts := []record.Verdict{{Check: runstate.NoCrash.String(), Outcome: record.Failed, Trigger: c.trigger, At: c.at}}
			Apply(r, verdicts)
			require.Equal(t, c.want, verdicts[0].Diagnosis)
		})
	}
}

func TestBriefFloodOfRefusedWatchesLacksBackoff(t *testing.T) {
	const at = 5 * time.Second
	for name, c := range map[string]struct {
		open    int
		refused bool
		want    string
	}{
		"diagnoses a missing backoff if 4 refused watches are created 200 times in a second": {open: 4, refused: true, want: "no-backoff"},
		"gives no diagnosis if the 200 creations are spread over 20 watches":                 {open: 20, refused: true},
		"gives no diagnosis if the number of open watches is unknown":                        {refused: true},
		"gives no diagnosis if no watch was refused":                                         {open: 4},
	} {
		t.Run(name, func(t *testing.T) {
			reset := record.Fault{Name: "Reset", Scope: record.ScopeOf("alpha", record.Unreachable, "m1"), From: at, To: at}
			r := &record.Record{
				Run:     &record.Run{Timing: bound.Production(), End: time.Minute, Faults: []record.Fault{reset}},
				Manager: 1, ManagerClose: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
				Watches:    slices.Repeat([]record.Watch{{Cluster: "alpha", Member: "m1", Key: "/a", Closed: at}}, c.open),
				Traffic:    []delivery.Traffic{{Cluster: "alpha", Second: 5, Watches: 200}},
				Deliveries: map[string]*delivery.Log{"alpha": {}},
			}
			r.DeliveryLog("alpha").Waits = []delivery.Wait{{Method: "watch", From: at, To: at, Failed: c.refused, Retried: c.refused}}

			verdicts := []record.Verdict{{Check: "gentleness", Outcome: record.Failed, Rule: rule.TooManyWatches, At: at}}
			Apply(r, verdicts)
			require.Equal(t, c.want, verdicts[0].Diagnosis)
		})
	}
}
