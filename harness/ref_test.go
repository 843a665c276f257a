package harness_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

func TestWatchedRoleFailsDetachedManager(t *testing.T) {
	for name, resolve := range map[string]func(*harness.World){
		"fails freshness if the watched member is looked up after the watch has ended": func(w *harness.World) {
			w.Cluster("alpha").Member(harness.RoleWatched)
		},
		"fails freshness if a fault targets the watched member after the watch has ended": func(w *harness.World) {
			w.Inject(fault.HangDisk(harness.Ref{Cluster: "alpha", Member: harness.RoleWatched}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := virtual.New(t, 1)
			lasts := 2 * e.Timing().Election
			c := plain()
			c.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
				ctx, cancel := context.WithTimeout(ctx, lasts)
				defer cancel()
				_ = counters.Watch(ctx, client, publish)
				return nil // the manager stops for good, without reopening its watch
			}}.New
			r := harness.Execute(t.Context(), e, harness.Scenario{Name: "a-test", Clusters: threeMembers, Body: func(w *harness.World) {
				w.StartManager()
				w.Sleep(2 * lasts)
				resolve(w)
			}}, c, harness.Options{})
			require.Equal(t, record.Failed, r.Outcome, r.String())
			require.Contains(t, r.FailedChecks(), "freshness")
		})
	}
}
