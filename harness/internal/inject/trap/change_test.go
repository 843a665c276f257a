package trap_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/inject/trap"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/virtual"
	_ "github.com/stormwatch/stormwatch/internal/testutil/invariant"
)

// KeepBusy needs a second key in the range, and a range without one is not reported as untested. So a failure to list the keys must be an
// error, and must not look like a range without a second key.
func TestBusyRangeReportsFailedListing(t *testing.T) {
	var err error
	s := harness.Scenario{Name: "down", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.Inject(fault.Kill(alpha.Members()[0]))
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		err = trap.KeepBusy(&trap.Trap{Cluster: (*cluster.Cluster)(alpha)}, ctx, delivery.Range{Key: "/a/", End: "/a0"}, "/a/changed")
	}}
	harness.Execute(t.Context(), virtual.New(t, 1), s, counters.Watching(), harness.Options{})
	require.ErrorContains(t, err, "list the keys of /a/*")
}
