package multicluster

import (
	"context"
	_ "embed"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/scenarios"
)

//go:embed known-failures.txt
var known string

func TestManagerHasOnlyKnownFailures(t *testing.T) {
	candidate := harness.NewCandidate("multicluster", newAdapter, services.Workload())
	candidate.Timing = func(harness.ManagerTiming) harness.ManagerTiming {
		return harness.ManagerTiming{RequestTimeout: requestTimeout, BackoffCap: backoffCap}
	}
	scenarios.Test(t, candidate, scenarios.Options{Known: known})
}

// adapter makes a Manager implement [harness.Manager].
type adapter struct {
	manager  *Manager
	workload *harness.Workload
}

func newAdapter(s harness.Setup) (harness.Manager, error) {
	return adapter{manager: &Manager{Prefix: "/services/"}, workload: s.Workload}, nil
}

func (a adapter) Apply(_ context.Context, targets []harness.Target) error {
	configs := map[string]clientv3.Config{}
	for _, t := range targets {
		configs[t.Cluster] = t.Config()
	}
	a.manager.Apply(configs)
	return nil
}

func (a adapter) View(cluster string) (harness.View, bool) {
	s, ok := a.manager.Snapshot(cluster)
	return harness.View{Facts: a.workload.Facts(s.Values), Revision: s.Revision, Err: s.Err}, ok
}

func (a adapter) Close() error {
	a.manager.Close()
	return nil
}
