package failover_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/internal/plainetcd"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// In etcd 3.7.4, a progress request makes one of etcd's watch metrics infinite. The bug is etcd's, so the test uses a plain client. It
// matters here because a client with failover.Protect requests progress all the time.
func TestProgressMakesMetricInfinite(t *testing.T) {
	testutil.Nightly(t)
	const metric = "etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds_sum"
	o := connectOperator(t, plainetcd.Start(t, plainetcd.Options{Binary: process.New(t, "3.7.4").Binary}))
	m := o.leader()
	isInfinite := func() bool { return math.IsInf(sumMetrics(t, o.endpoints())[metric], 1) }

	watch := m.root.Watch(t.Context(), key)
	o.put(m, key, "")
	<-watch
	require.False(t, isInfinite())

	require.NoError(t, m.root.RequestProgress(t.Context()))
	testutil.Eventually(t, "the metric is infinite", isInfinite)
}
