package scenarios_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestHarmToAViewLeavesOutAnOutage(t *testing.T) {
	testutil.SkipIfShort(t)
	stalled := runFollower(t, managerByName(t, "naive"), "watch alpha/m1; 5s for 40s WithholdEvents(alpha/m1)")
	require.InDelta(t, 40_000, stalled.Harm.View, 2000)
	require.InDelta(t, 40_000, stalled.Harm.Faults, 100)
	require.Equal(t, "WithholdEvents(alpha/m1)", stalled.Harm.FaultNames)

	const withOutage = "watch alpha/m1; 5s for 40s WithholdEvents(alpha/m1); 10s for 20s Partition([alpha/m1], [alpha/m2]); " +
		"10s for 20s Kill(alpha/m3)"
	excused := runFollower(t, managerByName(t, "naive"), withOutage)
	require.Less(t, excused.Harm.View, float64(excused.MaxStaleness.Milliseconds())-15_000, excused.String())
}

func TestHarmSaysWhichWatchesRequireALeader(t *testing.T) {
	testutil.SkipIfShort(t)
	candidate := harness.NewClient("two-watches", func(ctx context.Context, client *clientv3.Client) error {
		client.Watch(ctx, "/plain")
		client.Watch(clientv3.WithRequireLeader(ctx), "/strict")
		return nil
	}, harness.Keys(map[string]string{"/plain": "1", "/strict": "1"}))

	ended := runFollower(t, candidate, "5s EndWatch(alpha, 1, Watch:/plain)")
	require.NotNil(t, ended.Harm, ended.String())
	require.Equal(t, map[string]bool{"/plain": false, "/strict": true}, ended.Harm.RequiresLeader)
	require.Empty(t, runFollower(t, candidate, "5s LoseLease(alpha)").Harm.RequiresLeader)
}

func TestHarmToAKeyIsHowLongItWasMissing(t *testing.T) {
	testutil.SkipIfShort(t)
	late := runFollower(t, announcer{slowToGrant: 20 * time.Second}.candidate(), "5s LoseLease(alpha); until 40s")
	require.InDelta(t, 21_000, late.Harm.Keys["/announced"], 1500)
	require.Equal(t, map[string]int{"/announced": 1}, late.Harm.FirstKeys)

	never := runFollower(t, announcer{slowToGrant: time.Hour}.candidate(), "5s LoseLease(alpha); until 40s")
	require.EqualValues(t, -1, never.Harm.Keys["/announced"])

	outage := runFollower(t, announcer{}.candidate(), "5s for 60s LoseQuorum(alpha)")
	require.Less(t, outage.Harm.Keys["/announced"], 10_000.0)
}

// The client has two keys with separate leases. It never rewrites the first key, but gets a new lease for the second key after each
// deletion. The report must blame the loss of the first key on the deletion, and not on the other key's lease.
func TestDeletedKeyIsNotBlamedOnAnotherLease(t *testing.T) {
	testutil.SkipIfShort(t)
	candidate := harness.NewClient("two-keys", func(ctx context.Context, client *clientv3.Client) error {
		go func() {
			for ; ctx.Err() == nil; pause(ctx, time.Second) {
				if got, err := client.Get(ctx, "/second"); err != nil || got.Count > 0 {
					continue
				}
				pause(ctx, 2*time.Second) // Wait, so that the harness sees the key missing before the new lease is granted.
				if lease, err := client.Grant(ctx, int64(shortTTL.Seconds())); err == nil {
					_, _ = client.Put(ctx, "/second", "", clientv3.WithLease(lease.ID)) // If this put fails, the next iteration repeats it.
					_, _ = client.KeepAlive(ctx, lease.ID)
				}
			}
		}()
		return announcer{putsOnce: true}.announce(ctx, client)
	}, harness.Keys(nil))

	r := runFollower(t, candidate, "registration-deleted")
	require.Contains(t, r.Failed()[0].Symptom, "Its key /announced was deleted at", r.String())
}
