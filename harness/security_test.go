package harness_test

import (
	"context"
	"crypto/tls"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
)

// secureCluster is a cluster with certificates and users.
var secureCluster = []harness.Spec{{Name: "alpha", Members: 3, TLS: true, Auth: true}}

func TestMirrorReconnectsAfterCertificateRotation(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, engine := range map[string]func(*testing.T) harness.Engine{
		"virtual":  func(t *testing.T) harness.Engine { return virtual.New(t, 1) },
		"embedded": func(*testing.T) harness.Engine { return embedded.Engine{} },
	} {
		t.Run(name, func(t *testing.T) {
			var begun atomic.Int64
			c := counters.Watching()
			c.New = harness.Mirror{Follow: func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
				begun.Add(1)
				return counters.Watch(ctx, client, publish)
			}}.New
			r := realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
				begun.Store(0)
				rotated := harness.Scenario{Name: "a-test", Clusters: secureCluster, Body: func(w *harness.World) {
					alpha := w.Cluster("alpha")
					w.StartManager()
					w.Manage(alpha)
					require.EqualValues(a, 1, begun.Load(), "the target has not changed")
					w.Inject(fault.RotateCertificates(alpha))
					w.Manage(alpha)
					w.RequireFresh(alpha)
					require.EqualValues(a, 2, begun.Load())
				}}
				return harness.Execute(t.Context(), engine(t), rotated, c, harness.Options{Seed: 1})
			})
			require.Equal(t, record.Passed, r.Outcome, r.String())
		})
	}
}

func TestRotationLastsUntilReload(t *testing.T) {
	r := harness.Execute(t.Context(), virtual.New(t, 1), harness.Scenario{
		Name: "a-test", Clusters: secureCluster,
		Body: func(w *harness.World) {
			alpha := w.Cluster("alpha")
			w.StartManager()
			w.Inject(fault.RotateCertificates(alpha))
			w.Sleep(w.Timing().Election)
			require.True(t, (*cluster.Cluster)(alpha).Outdated())
			w.Manage(alpha)
			require.False(t, (*cluster.Cluster)(alpha).Outdated())
		},
	}, counters.Watching(), harness.Options{Seed: 1})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func TestTargetEqualComparesMembersAndCredentials(t *testing.T) {
	certificates := &tls.Config{MinVersion: tls.VersionTLS12}
	target := harness.Target{Cluster: "alpha", Endpoints: []string{"a", "b"}, TLS: certificates, Username: "u", Password: "p"}
	require.True(t, target.Equal(target))
	for name, change := range map[string]func(*harness.Target){
		"targets with different clusters are not equal":  func(o *harness.Target) { o.Cluster = "beta" },
		"targets with different endpoints are not equal": func(o *harness.Target) { o.Endpoints = []string{"a"} },
		"a target with a cloned TLS config is not equal": func(o *harness.Target) { o.TLS = certificates.Clone() },
		"targets with different users are not equal":     func(o *harness.Target) { o.Username = "v" },
		"targets with different passwords are not equal": func(o *harness.Target) { o.Password = "q" },
	} {
		other := target
		change(&other)
		require.False(t, target.Equal(other), name)
	}
	reordered := target
	reordered.Endpoints = []string{"b", "a"}
	require.True(t, target.Equal(reordered), "the order of the endpoints does not matter")
	config := target.Config()
	require.Same(t, certificates, config.TLS)
	require.Equal(t, "u", config.Username)
	require.Equal(t, "p", config.Password)
}
