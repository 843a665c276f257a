package harness_test

import (
	"context"
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/virtual"
)

// shop follows its settings with a plain watch.
var shop = harness.NewClient("shop", func(ctx context.Context, client *clientv3.Client) error {
	for range client.Watch(ctx, "/shop/", clientv3.WithPrefix()) {
	}
	return nil
}, harness.Keys(map[string]string{"/shop/limit": "17"}))

// A plain watch survives a change of leader. This takes a few seconds of real time.
func ExampleExecute() {
	scenario := harness.Scenario{Name: "new-leader", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		w.Inject(fault.MoveLeader(alpha.Followers()[0])).RequireRecovery(alpha)
	}}
	result := harness.Execute(context.Background(), embedded.Engine{}, scenario, shop, harness.Options{})
	fmt.Println(result.Outcome, result.Cause)
	// Output: passed
}

// A plain watch stays on a leader whose disk hangs, so this test fails with the diagnosis stale-watch. It runs in virtual time.
func ExampleRun() {
	var t *testing.T // the argument of your test
	scenario := harness.Scenario{Name: "hung-leader", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Leader()))
		w.Inject(fault.HangDisk(alpha.Leader())).RequireRecovery(alpha)
	}}
	harness.Run(t, virtual.New(t, 1), scenario, shop, harness.Options{Seed: 1})
}
