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

// startHAProxy starts an HAProxy without health checks in front of members, and returns its address. It does not wait for HAProxy to
// listen, because a test connection would use up the first member's turn in the round robin, and clientv3 redials by itself.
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

// startProcess starts cmd, which must have been created with the test's context. It logs the command's stderr if the test fails.
func startProcess(t testing.TB, cmd *exec.Cmd) {
	var output strings.Builder
	cmd.Stderr = &output
	require.NoError(t, cmd.Start())

	t.Cleanup(func() {
		// The end of the test's context has killed the process, so Wait always returns an error.
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", cmd, &output)
		}
	})
}
