package harness_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A request normally takes no virtual time. So a manager that sends requests in a tight loop could keep the virtual clock from advancing.
// The clock must advance anyway, so that the run ends and the gentleness check can report the loop.
func TestTightRequestLoopFailsGentleness(t *testing.T) {
	testutil.Long(t)
	c := counters.Watching()
	c.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		asking := make(chan struct{})
		go func() {
			defer close(asking)
			for i := 0; ctx.Err() == nil; i++ {
				_, _ = client.Get(ctx, "/nothing/"+strconv.Itoa(i)) // reads of one key would soon be reported as a busy loop
			}
		}()
		err := counters.Watch(ctx, client, publish)
		<-asking
		return err
	}}.New
	e := virtual.New(t, 1)
	timing := e.Timing().Brief()
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
		w.StartManager()
		w.Sleep(time.Second)
	}}
	r := harness.Execute(t.Context(), e, s, c, harness.Options{Seed: 1, Timing: &timing})
	require.Regexp(t, `\d+ requests from \d+s to \d+s \(\d+ calls of Range\), while `, requireFailure(t, r, "gentleness"))
}
