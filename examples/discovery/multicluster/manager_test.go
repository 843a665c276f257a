package multicluster

import (
	"context"
	"fmt"
	"maps"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/scenarios"
)

const prefix = "/services/"

func TestManagerPassesCatalogue(t *testing.T) {
	var first *Manager // the first manager of the current scenario; some scenarios also start and close a second one
	candidate := harness.NewCandidate("multicluster", func(s harness.Setup) (harness.Manager, error) {
		m := New(prefix)
		if s.Number == 1 {
			first = m
		}
		return adapter{Manager: m, setup: s}, nil
	}, services.Workload())
	candidate.Timing = timing
	candidate.Check = func(ctx context.Context, cluster string, client *clientv3.Client) error {
		return checkInstances(ctx, first, cluster, client)
	}

	scenarios.Test(t, candidate)
}

// timing declares the manager's intervals, from which Stormwatch derives its limits.
func timing(harness.ManagerTiming) harness.ManagerTiming {
	o, _ := guard.Options{}.Complete() // the defaults are valid
	return harness.ManagerTiming{
		ProbeInterval: o.ProbeInterval, ProbeTimeout: o.ProbeTimeout, ProbeGrace: o.ProbeGrace,
		ProgressInterval: o.ProgressInterval, IdleTimeout: o.IdleTimeout,
		RequestTimeout: o.RequestTimeout, BackoffCap: o.BackoffCap, Sync: o.SyncInterval,
		KeepAlive: o.KeepAliveTime + o.KeepAliveTimeout,
	}
}

// adapter makes a Manager implement [harness.Manager]. It inherits Close unchanged.
type adapter struct {
	*Manager
	setup harness.Setup
}

func (a adapter) Apply(_ context.Context, targets []harness.Target) error {
	configs := map[string]guard.Config{}
	for _, t := range targets {
		configs[t.Cluster] = guard.Config{
			Cluster: t.Cluster, Endpoints: t.Endpoints, TLS: t.TLS, Username: t.Username, Password: t.Password,
			DialOptions: t.DialOptions, Logger: t.Log, Rand: a.setup.Rand,
		}
	}
	return a.Manager.Apply(configs)
}

func (a adapter) View(cluster string) (harness.View, bool) {
	s, ok := a.Manager.View(cluster)
	values := map[string]string{}
	for key, value := range s.Values {
		values[key] = value.Value
	}

	view := harness.View{Facts: a.setup.Workload.Facts(values), Revision: s.Revision, Health: harness.OutOfDate, Err: s.Err}
	if s.Healthy {
		view.Health = harness.UpToDate
	}
	return view, ok
}

// checkInstances returns an error unless Manager.Instances agrees with etcd about the instances of one cluster. Stormwatch's own checks
// read only View, so they would miss a bug in Instances.
func checkInstances(ctx context.Context, m *Manager, cluster string, client *clientv3.Client) error {
	response, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	want := map[string]string{}
	for _, kv := range response.Kvs {
		want[string(kv.Key)] = string(kv.Value)
	}

	got := map[string]string{}
	for _, instance := range m.Instances() {
		if instance.Cluster == cluster {
			got[instance.Key] = instance.Address
		}
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("the manager lists %v, but etcd has %v", got, want)
	}
	return nil
}
