package scenarios_test

import (
	"context"
	"slices"
	"testing"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/assert"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

func TestFailpointDeposesTheLeader(t *testing.T) {
	body := func(w *harness.World) {
		alpha := w.Cluster("alpha")
		leader := alpha.Leader()
		w.StartManager(harness.WatchOn(leader))

		path := "stormwatch/alpha/" + leader.Name() + "/wal-save"
		w.Inject(fault.Failpoint(alpha, path, `return("hang")`))

		w.Sleep(w.Bounds().FaultEstimate())
		assert.NotEqual(t, leader.Name(), alpha.Leader().Name())
		w.RequireFresh(alpha)
	}
	s := harness.Scenario{Name: "failpoint", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: body}
	harness.Run(t, virtual.New(t, 1), s, scenarios.Reference(), harness.Options{Seed: 1})
}

// docs/reference/failpoints.md shows this test.
func TestIdleTimeoutWithoutProgressRequests(t *testing.T) {
	testutil.Long(t)
	body := func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		resume := alpha.PauseLoad()

		skip := w.Inject(fault.Failpoint(alpha, "example.com/shop/skip-progress", "return(true)"))
		skip.RequireIdleTimeout(alpha)

		skip.Heal()
		resume()
		w.RequireFresh(alpha)
	}
	s := harness.Scenario{Name: "skip-progress", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: body}
	result := harness.Run(t, virtual.New(t, 1), s, shopCandidate(), harness.Options{Seed: 1})
	assert.True(t, slices.ContainsFunc(result.Record.Errors, func(e record.ViewError) bool { return e.Idle > 0 }))
}

func TestUnevaluatedFailpointIsNotJudged(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	body := func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		defer alpha.PauseLoad()()
		w.Inject(fault.Failpoint(alpha, "example.com/shop/misspelled", "return(true)")).RequireIdleTimeout(alpha)
	}
	s := harness.Scenario{Name: "misspelled", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: body}

	r := executeBriefly(t, 1, s, shopCandidate())
	assert.Equal(t, record.NotJudged, r.Outcome)
	assert.Regexp(t, "shop/misspelled.* was never evaluated .* failpoint-ctl enable", r.Cause)
}

// shopCandidate is the reference manager with a failpoint that skips its progress requests.
func shopCandidate() harness.Candidate {
	c := scenarios.Reference()
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := scenarios.Reference().New(s)
		return shopManager{m}, err
	}
	return c
}

type shopManager struct{ harness.Manager }

func (m shopManager) Apply(ctx context.Context, targets []harness.Target) error {
	targets = slices.Clone(targets)
	for i, target := range targets {
		targets[i].DialOptions = append(slices.Clone(target.DialOptions), grpc.WithChainStreamInterceptor(openShopStream))
	}
	return m.Manager.Apply(ctx, targets)
}

type shopStream struct{ grpc.ClientStream }

func openShopStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, opts...)
	return shopStream{stream}, err
}

func (s shopStream) SendMsg(message any) error {
	if request, ok := message.(*etcdserverpb.WatchRequest); ok && request.GetProgressRequest() != nil {
		if _, err := failpoint.Eval("example.com/shop/skip-progress"); err == nil {
			return nil
		}
	}
	return s.ClientStream.SendMsg(message)
}
