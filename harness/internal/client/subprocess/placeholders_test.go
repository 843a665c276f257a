package subprocess

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

func alphaAt(endpoint string) []cluster.Target {
	return []cluster.Target{{Cluster: "alpha", Config: clientv3.Config{Endpoints: []string{endpoint}, Password: "word"}}}
}

func TestPlaceholdersWorkInEnvAndFiles(t *testing.T) {
	e := Exec{Command: "app", Env: map[string]string{"PW": "{alpha.password}"}, Files: map[string]string{"a": `{"at":{alpha}}`}}
	require.NoError(t, e.Validate())
	require.Equal(t, []string{"alpha"}, e.Clusters())
	auth, _ := e.Credentials("alpha")
	require.True(t, auth)
	filled, err := e.expand(instance{}, alphaAt("http://a"))
	require.NoError(t, err)
	require.Equal(t, []string{"PW=word"}, filled.variables())
	require.Equal(t, `{"at":http://a}`, filled.Files["a"])
	require.Equal(t, "{alpha.password}", e.Env["PW"], "the next instance starts from the same description")
}

func TestOtherBracesStayWithoutWarning(t *testing.T) {
	const text = `awk '{print}' {"a":1} ${x} ${port} {{template}} {{port}} {{alpha}} {name} {portal} {item.key} {a,b} {} {0} `
	e := Exec{Command: text + "${at:-{alpha}}"}.WithClusters("alpha")
	require.NoError(t, e.Validate())
	require.Empty(t, e.Warning())
	require.Equal(t, []string{"alpha"}, e.Clusters())
	filled, err := e.expand(instance{}, alphaAt("http://a"))
	require.NoError(t, err)
	require.Equal(t, text+"${at:-http://a}", filled.Command)
}

func TestClusterNamesDependOnTheRun(t *testing.T) {
	own := Exec{Command: "app {prod} {dir}"}
	require.Equal(t, []string{"prod"}, own.Clusters(), "a soak draws schedules with this name")
	require.Equal(t, []string{"prod"}, own.WithClusters("prod").Clusters())
	require.Empty(t, own.WithClusters("alpha").Clusters())
	require.ErrorContains(t, own.WithClusters("alpha").ExplainBraces(errors.New("it ended")), "{prod} stayed as it is")
	require.Equal(t, []string{"alpha"}, Exec{Command: "app {alpha} | awk '{print}'"}.Clusters())
	require.Equal(t, []string{"beta"}, Exec{Command: "app {beta}"}.WithClusters("alpha").Clusters(), "the scenario is skipped")
}

func TestWarningNamesTheNearestPlaceholder(t *testing.T) {
	for typed, suggestion := range map[string]string{
		"{aplha}": "{alpha}", "{alpha.host}": "{alpha.hosts}", "{Port}": "{port}", "{dri}": "{dir}", "{port1}": "{port}",
		"{port_2}": "{port2}", "{alpah.user}": "{alpha.user}", "{beta.CACert}": "{beta.cacert}", "{prdo}": "{prod}",
	} {
		e := Exec{Files: map[string]string{"a": typed + typed}}.WithClusters("prod")
		require.NoError(t, e.Validate())
		require.Equal(t, typed+" is not a placeholder and stays as it is: did you mean "+suggestion+"?", e.Warning())
	}
}

func TestSecretsInEnvAndFilesAreHidden(t *testing.T) {
	e := Exec{
		Env:   map[string]string{"DB_PASSWORD": "two words", "UNSEAL_KEY": "c2VjcmV0", "LEVEL": "debug", "TLS_KEY": "/etc/key"},
		Files: map[string]string{"a.hcl": "token = \"s.abcdef\"\n", "b.yaml": "password: hunter22\n"},
	}
	require.Equal(t, "***, ***, ***, ***, debug /etc/key", e.Secrets().Hide("two words, c2VjcmV0, s.abcdef, hunter22, debug /etc/key"))
}
