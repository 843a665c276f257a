package diagnosis

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/told"
	"github.com/stormwatch/stormwatch/harness/oracle"
	"github.com/stormwatch/stormwatch/harness/record"
)

// One key is written twice a second, and deleted at 6 s. Then etcd is silent. A watch delivers each change at once.
func TestLateUpdateIsNotCalledIgnored(t *testing.T) {
	const s, deleted, writes = time.Second, 6 * time.Second, 12
	for _, c := range []struct {
		name       string
		showsEvery int           // of the writes
		read, gone time.Duration // when it reads the key, and when it stops showing it; zero: never
		end        time.Duration
		want       string
	}{
		{"shown without a read", 1, 0, 10 * s, 12 * s, "late-update"},
		{"shown after a read, by a client that kept up", 1, 10 * s, 10 * s, 12 * s, "ignored-update"},
		{"shown after a read, by a client that throttles", 5, 10 * s, 10 * s, 12 * s, ""},
		{"not shown in a short run", 1, 0, 0, 12 * s, ""},
		{"not shown in a long run", 1, 0, 0, 40 * s, "ignored-update"},
	} {
		t.Run(c.name, func(t *testing.T) {
			subject, key, log := record.Subject{Name: "/k"}, delivery.Range{Key: "/k"}, delivery.New()
			r := &record.Record{
				Run: &record.Run{Timing: bound.Production(), End: c.end}, Manager: 1, ManagerClose: -1,
				Tenures: []record.Tenure{{Cluster: "alpha", To: -1}}, Told: map[string]*told.Log{"alpha": (*told.Log)(log)},
			}
			show := func(at time.Duration, value string) {
				r.Views = append(r.Views, record.View{At: at, Cluster: "alpha", Changes: []record.Change{{Subject: subject, Value: value}}})
			}
			for n := 1; n <= writes; n++ {
				at := time.Duration(n) * s / 2
				commit := record.Commit{Begun: at, At: at, Cluster: "alpha", Subject: subject, Revision: int64(n)}
				if at < deleted {
					commit.Key, commit.Value = key.Key, strconv.Itoa(n)
					if (n-1)%c.showsEvery == 0 {
						show(at, commit.Value)
					}
				}
				r.Commits = append(r.Commits, commit)
				log.Advance(at, 0, false)
				log.RecordDelivery(0, key, commit.Revision, delivery.Event)
			}
			if c.read > 0 {
				log.Advance(c.read, 0, false)
				log.RecordDelivery(0, key, writes, delivery.Read)
			}
			if c.gone > 0 {
				show(c.gone, "")
			}
			verdicts := []record.Verdict{{
				Oracle: oracle.Freshness{}.Name(), Rule: rule.NotShown, Outcome: record.Failed, Evidence: "stale", At: deleted + 2*s,
			}}
			Apply(r, verdicts)
			require.Equal(t, c.want, verdicts[0].Diagnosis)
		})
	}
}
