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

// Member m1 is slow from 5 s on. The manager's last watch ends at 30 s, and its view lacks an update from 31 s until a read from m1 returns
// at 38 s. The diagnosis is no-failover only if an earlier read had already shown that m1 is bad.
func TestReturnNeedsAnEarlierBadCall(t *testing.T) {
	const s = time.Second
	key := delivery.Range{Key: "/k"}
	read := func(member string, from, to time.Duration, failed bool) delivery.Wait {
		return delivery.Wait{Method: "range", Member: member, Keys: key, From: from, To: to, Failed: failed}
	}
	last := read("m1", 32*s, 38*s, false)

	for _, c := range []struct {
		name      string
		waits     []delivery.Wait
		delivered bool // whether the watch delivered the update before it ended
		want      string
	}{
		{
			name:  "diagnoses no-failover if an earlier read from the slow member had failed",
			waits: []delivery.Wait{read("m1", 10*s, 11*s, true), last}, want: "no-failover",
		},
		{
			name:  "diagnoses no-failover if an earlier read from the slow member had taken 4 s",
			waits: []delivery.Wait{read("m1", 10*s, 14*s, false), last}, want: "no-failover",
		},
		{
			name:  "diagnoses no-retry if an earlier read from the slow member had taken only 1 s",
			waits: []delivery.Wait{read("m1", 10*s, 11*s, false), last}, want: "no-retry",
		},
		{
			name:  "diagnoses no-retry if the earlier failed read went to another member",
			waits: []delivery.Wait{read("m2", 10*s, 11*s, true), last}, want: "no-retry",
		},
		{name: "diagnoses no-retry if this is the first read from the slow member", waits: []delivery.Wait{last}, want: "no-retry"},
		{
			name:  "diagnoses no-failover if the manager got the update but rereads it from the slow member",
			waits: []delivery.Wait{read("m1", 10*s, 11*s, true), last}, delivered: true, want: "no-failover",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			log := delivery.New()
			log.Advance(s, 0, false)
			log.RecordWatch(0, delivery.Start{Range: key, Revision: 1, RequireLeader: true})
			log.Advance(30*s, 1, false)
			log.RecordUse("m1")
			log.RecordUse("m2")
			if c.delivered {
				log.Advance(31*s, 1, false)
				log.RecordDelivery(0, key, 2, delivery.Event)
			}
			log.RecordWatchEnd(0, key, false)
			log.Waits = c.waits

			slow := record.Fault{
				Name: "SlowDisk", Word: "slow", On: []string{"m1"}, Scope: record.Scope{Cluster: "alpha"}, From: 5 * s, To: -1,
			}
			write := record.Commit{
				Begun: 31 * s, At: 31 * s, Cluster: "alpha", Subject: record.Subject{Name: "/k"}, Key: key.Key, Value: "1", Revision: 2,
			}
			r := &record.Record{
				Run: &record.Run{
					Timing: bound.Production(), End: 40 * s, Faults: []record.Fault{slow}, Commits: []record.Commit{write},
					Clusters: []record.Cluster{{Name: "alpha", Members: []string{"m1", "m2", "m3"}}},
				},
				Manager: 1, ManagerClose: -1, Tenures: []record.Tenure{{Cluster: "alpha", To: -1}},
				Connections: []delivery.Connection{{Cluster: "alpha", Member: "m2", Closed: -1}},
				Deliveries:  map[string]*delivery.Log{"alpha": log},
			}

			verdicts := []record.Verdict{{
				Check: check.Freshness{}.Name(), Rule: rule.StaleView, Outcome: record.Failed, Evidence: "stale", At: 33 * s,
			}}
			Apply(r, verdicts)
			require.Equal(t, c.want, verdicts[0].Diagnosis, verdicts[0].Symptom)
		})
	}
}
