package failover_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

const haproxyConfig = `
global
  nbthread 1
  maxconn 100
listen etcd
  bind %s
  mode tcp
  balance roundrobin
  timeout connect 5s
  timeout client 1h
  timeout server 1h
`

// startHAProxy is a route through an HAProxy without health checks. It does not wait for HAProxy to listen: a test connection would take
// the first member's turn, and clientv3 dials again by itself.
func startHAProxy(t *testing.T, members []string) []string {
	endpoints := testcluster.FreeHosts(t, 1)
	text := fmt.Sprintf(haproxyConfig, endpoints[0])
	for i, member := range members {
		text += fmt.Sprintf("  server m%d %s\n", i, strings.TrimPrefix(member, "http://"))
	}

	startProcess(t, exec.CommandContext(t.Context(), "haproxy", "-db", "-f", writeConfig(t, text)))
	return endpoints
}

func writeConfig(t testing.TB, text string) (path string) {
	path = filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startProcess starts a command that has the test's context, and logs its output if the test fails.
func startProcess(t testing.TB, cmd *exec.Cmd) {
	var output strings.Builder
	cmd.Stderr = &output
	require.NoError(t, cmd.Start())

	t.Cleanup(func() {
		_ = cmd.Wait() // the context has killed it
		if t.Failed() {
			t.Logf("%s:\n%s", cmd, &output)
		}
	})
}
