package subprocess

import (
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

func TestCredentialPlaceholdersAreFilledIn(t *testing.T) {
	e := Exec{Command: "{alpha.hosts} {alpha.user}:{alpha.password} {alpha.cacert} {alpha.cert} {alpha.key} ${alpha.key} {self.name}"}
	require.NoError(t, e.Validate())
	e, err := e.expand(instance{number: 1}, []cluster.Target{{
		Cluster: "alpha", Files: [3]string{"/cert", "/key", "/ca"},
		Config: clientv3.Config{Endpoints: []string{"https://a:1", "https://b:2"}, Username: "me", Password: "word"},
	}})
	require.NoError(t, err)
	require.Equal(t, "a:1,b:2 me:word /ca /cert /key ${alpha.key} {self.name}", e.Command)
}

func TestCredentialsAreNamedPerCluster(t *testing.T) {
	e := Exec{Command: "{alpha} {alpha.password} ${alpha.key} {beta} {beta.cacert} {gamma}"}
	for name, want := range map[string][2]bool{"alpha": {true, false}, "beta": {false, true}, "gamma": {}} {
		auth, tls := e.Credentials(name)
		require.Equal(t, want, [2]bool{auth, tls}, name)
	}
}

func TestCheckNamesTheWrongPlaceholder(t *testing.T) {
	for want, e := range map[string]Exec{
		"{beta.user} needs the cluster's endpoints": {Command: "{alpha} {beta.user}"},
		"{alpha.cert} has no value":                 {Command: "{alpha} {alpha.user}", Ask: "{alpha.cert}"},
		"{alpha.key} is not for a Kubernetes":       {Command: "{alpha.key}", Kubernetes: true},
		"needs {alpha.cert} and {alpha.key}":        {Command: "{alpha} {alpha.cacert}"},
	} {
		require.ErrorContains(t, e.Validate(), want)
	}
}
