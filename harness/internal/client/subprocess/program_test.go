package subprocess

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/client/observe"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/redact"
)

func TestEachPortPlaceholderGetsFreePort(t *testing.T) {
	e := Exec{Command: "{port} {port}{port2} {port12} ${PORT} {alpha}", View: "http://127.0.0.1:{port2}/", Ask: "{port3}"}
	require.Equal(t, []string{"alpha"}, e.Clusters())
	ports, err := e.freePorts()
	require.NoError(t, err)
	filled, err := e.expand(instance{ports: ports}, alphaAt("http://a"))
	require.NoError(t, err)
	var first, second, third, twelfth int
	_, err = fmt.Sscanf(filled.View+" "+filled.Ask, "http://127.0.0.1:%d/ %d", &second, &third)
	require.NoError(t, err)
	_, err = fmt.Sscan(filled.Command, &first, new(int), &twelfth)
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("%d %d%d %d ${PORT} http://a", first, first, second, twelfth), filled.Command)
	require.Len(t, map[int]bool{first: true, second: true, third: true, twelfth: true}, 4)
	require.Less(t, max(first, second, third, twelfth), 32768, "Linux gives the higher ones to anybody")
}

func TestRestartBackoffMatchesKubelet(t *testing.T) {
	var b Backoff
	for _, want := range []time.Duration{
		0, 10 * time.Second, 20 * time.Second, 40 * time.Second, 80 * time.Second, 160 * time.Second,
		5 * time.Minute, 5 * time.Minute,
	} {
		require.Equal(t, want, b.Next(time.Second))
	}
	require.Zero(t, b.Next(11*time.Minute))
	require.Equal(t, 10*time.Second, b.Next(time.Second))
}

func TestHostsPlaceholderOmitsScheme(t *testing.T) {
	e := Exec{Command: "proxy {alpha.hosts}"}
	require.Equal(t, []string{"alpha"}, e.Clusters())
	alpha := cluster.Target{Cluster: "alpha", Config: clientv3.Config{Endpoints: []string{"http://a:1", "http://b:2"}}}
	e, err := e.expand(instance{number: 1}, []cluster.Target{alpha})
	require.NoError(t, err)
	require.Equal(t, "proxy a:1,b:2", e.Command)
}

func TestShellVariablesAreNotPlaceholders(t *testing.T) {
	e := Exec{Command: "client ${prefix} ${alpha} ${number} {alpha}"}
	require.Equal(t, []string{"alpha"}, e.Clusters())
	e, err := e.expand(instance{number: 1}, alphaAt("http://a"))
	require.NoError(t, err)
	require.Equal(t, "client ${prefix} ${alpha} ${number} http://a", e.Command)
}

func TestOnlyFactsOutsideTheWorkloadAreHidden(t *testing.T) {
	loaded, written := record.Subject{Kind: "key", Name: "/db"}, record.Subject{Kind: "key", Name: "/copy"}
	w := &cluster.Workload{
		Keys: map[string]string{"/db": "long-secret"}, Kinds: []record.Kind{{Name: "key"}},
		Facts: func(map[string]string) cluster.Facts { return nil },
	}
	p := Program{Workload: w, secrets: redact.SecretsIn(w.Keys)}
	now, err := p.convertReport(observe.ClusterReport{Facts: map[string]map[string]string{"key": {
		"/db": "long-secret", "/copy": "long-secret",
	}}},
		report{})
	require.NoError(t, err)
	require.EqualValues(t, map[record.Subject]string{loaded: redact.Hidden, written: "long-secret"}, now.view.Facts)
}
