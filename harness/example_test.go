package harness_test

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// A plain watch stays on a leader whose disk hangs. In a test, call Run with virtual.New(t, seed) instead, which takes no real time.
func ExampleExecute() {
	client := harness.NewClient("shop", func(ctx context.Context, client *clientv3.Client) error {
		for range client.Watch(ctx, "/shop/", clientv3.WithPrefix()) {
		}
		return nil
	}, harness.Keys(map[string]string{"/shop/limit": "17"}))

	scenario := harness.Scenario{Name: "hung-leader", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		w.Inject(fault.HangDisk(alpha.Leader())).RequireRecovery(alpha)
	}}

	result := harness.Execute(context.Background(), embedded.Engine{}, scenario, client, harness.Options{})
	for _, verdict := range result.Failed() {
		fmt.Println(verdict.Oracle, verdict.Diagnosis) // freshness stale-watch
	}
}
