package schedule_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

func TestSlowCloseDoesNotDelayHeal(t *testing.T) {
	slow := func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		defer time.Sleep(3 * time.Second)
		return counters.Watch(ctx, client, publish)
	}
	s, err := schedule.Parse("cluster alpha 1; within 10s; 1s for 2s Blackhole(alpha/m1); 2s Close()")
	require.NoError(t, err)
	c := harness.NewCandidate("slow", harness.Mirror{Follow: slow}.New, counters.Workload())
	r := harness.Run(t, virtual.New(t, 1), s.Scenario("close"), c, harness.Options{}).Record
	require.Equal(t, 2*time.Second, r.Faults[0].To-r.Faults[0].From)
	require.Greater(t, r.ManagerClosed, r.Faults[0].To)
}
