package diagnosis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/judge/check"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// The record knows only the second in which a login happened. etcd refuses a token at 10.001 s, so a login in second 9 may have been only a
// moment earlier, and its token cannot be assumed to have expired.
func TestNewTokenIsNotCalledExpired(t *testing.T) {
	diagnose := func(loginSecond int) string {
		log := delivery.New()
		log.Marks = []delivery.Mark{{At: 10*time.Second + time.Millisecond, What: delivery.TokenRefused}}
		r := &record.Record{
			Run: &record.Run{
				Timing: bound.Production(), End: time.Minute, Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1"}}},
			},
			Manager: 1, ManagerClose: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
			Connections: []delivery.Connection{{Cluster: "alpha", Member: "m1", Closed: -1}},
			Traffic:     []delivery.Traffic{{Cluster: "alpha", Second: loginSecond, Method: "Authenticate", Requests: 1}},
			Deliveries:  map[string]*delivery.Log{"alpha": log},
		}

		verdicts := []record.Verdict{{
			Check: check.Freshness{}.Name(), Rule: rule.StaleView, Outcome: record.Failed, Evidence: "stale", At: 30 * time.Second,
		}}
		Apply(r, verdicts)
		return verdicts[0].Diagnosis
	}

	require.Equal(t, "expired-token", diagnose(8))
	require.Empty(t, diagnose(9))
}
