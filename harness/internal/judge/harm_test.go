package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestCleanedUpKeyCountsAsMissing(t *testing.T) {
	abandoned := []record.Verdict{{Outcome: record.Skipped, Finding: rule.OwnKeyAbandoned}}
	for back, want := range map[time.Duration]float64{40 * time.Second: 30_000, delivery.Never: Forever} {
		r := recorder.New(bound.Production()).Finish()
		r.End = time.Minute
		r.Clusters = []record.Cluster{{Name: "alpha"}}
		r.Tenures = []record.Tenure{{Cluster: "alpha", To: -1}}
		r.Deliveries["alpha"] = &delivery.Log{
			LeaseEvents:   []delivery.LeaseEvent{{Action: delivery.PutKey, Keys: delivery.Range{Key: "/own"}, Lease: 1}},
			RenewedLeases: []int64{1},
			Cleanups:      []delivery.Cleanup{{Key: "/own", From: 10 * time.Second, To: back}},
		}
		require.Equal(t, map[string]float64{"/own": want}, HarmOf(r, abandoned).Keys)
	}
}

func TestHarmSaysWhichKeysAreFollowed(t *testing.T) {
	prefix := func(key string) delivery.Range { return delivery.Range{Key: key + "/", End: key + "0"} }
	r := recorder.New(bound.Production()).Finish()
	r.End = time.Minute
	r.Clusters = []record.Cluster{{Name: "alpha"}}
	r.Deliveries["alpha"] = &delivery.Log{
		Follows: []delivery.FollowPeriod{{Range: prefix("/app")}},
		Updates: []delivery.Update{
			{Range: prefix("/app/flags")},
			{Range: prefix("/once")},
			{Range: delivery.Range{Key: "/app/key"}, Source: delivery.Event},
			{Range: prefix("/again")},
			{Range: prefix("/again"), At: 30 * time.Second},
			{Range: prefix("/twice")},
			{Range: prefix("/twice"), At: 2 * time.Second},
		},
	}
	want := map[string]bool{"/again/*": true, "/app/*": true, "/app/flags/*": true, "/once/*": false, "/twice/*": false}
	require.Equal(t, want, HarmOf(r, nil).Follows)

	r.Timing.Poll = time.Minute
	require.True(t, HarmOf(r, nil).Follows["/once/*"], "the run ended before the next poll")
}

func TestFirstFollowsLeaveOutLocksAndLateWatches(t *testing.T) {
	r := recorder.New(bound.Production()).Finish()
	r.End = time.Minute
	r.ManagerStart, r.ManagerReady = 0, time.Second
	r.Clusters = []record.Cluster{{Name: "alpha"}}
	r.Faults = []record.Fault{{From: 5 * time.Second, To: 10 * time.Second}}
	log := &delivery.Log{Locks: []delivery.Range{{Key: "/lock/", End: "/lock0"}}}
	r.Deliveries["alpha"] = log
	for key, from := range map[string]time.Duration{"/config": 0, "/lock/other": 0, "/late": 20 * time.Second} {
		log.Follows = append(log.Follows, delivery.FollowPeriod{Range: delivery.Range{Key: key}, From: from, To: delivery.Never})
		r.Commits = append(r.Commits, record.Commit{Cluster: "alpha", Key: key, At: 30 * time.Second})
	}
	require.Equal(t, []string{"/config"}, HarmOf(r, nil).FirstFollows)
}
