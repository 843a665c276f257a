package failover_test

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// memberVariable names a configuration file of etcd. If it is set, the test binary runs as that member.
const memberVariable = "FAILOVER_TEST_MEMBER"

func TestMain(m *testing.M) {
	if file := os.Getenv(memberVariable); file != "" {
		log.Fatal(runMember(file))
	}
	m.Run()
}

func runMember(file string) error {
	config, err := embed.ConfigFromFile(file)
	if err != nil {
		return err
	}
	member, err := embed.StartEtcd(config)
	if err != nil {
		return err
	}
	return <-member.Err()
}

const memberConfig = `
name: %[1]s
listen-peer-urls: http://%[1]s
initial-advertise-peer-urls: http://%[1]s
listen-client-urls: http://%[2]s
advertise-client-urls: http://%[2]s
initial-cluster: %[3]s
data-dir: %[4]s
log-level: error
`

// startBareCluster starts three processes of the built-in etcd. The proxies and the recorder of etcdtest would distort a benchmark.
func startBareCluster(b *testing.B) clientv3.Config {
	config := clientv3.Config{Endpoints: testcluster.FreeHosts(b, 3), Logger: zap.NewNop()}
	peers := testcluster.FreeHosts(b, 3)
	var cluster []string
	for _, peer := range peers {
		cluster = append(cluster, peer+"=http://"+peer)
	}

	self, err := os.Executable()
	require.NoError(b, err)
	for i, peer := range peers {
		text := fmt.Sprintf(memberConfig, peer, config.Endpoints[i], strings.Join(cluster, ","), b.TempDir())
		cmd := exec.CommandContext(b.Context(), self)
		cmd.Env = append(os.Environ(), memberVariable+"="+writeConfig(b, text), "GOGC=100")
		startProcess(b, cmd)
	}

	for _, endpoint := range config.Endpoints {
		client := connect(b, clientv3.Config{Endpoints: []string{endpoint}, Logger: config.Logger})
		_, err := client.Put(bounded(b), key, "value")
		require.NoError(b, err)
		require.NoError(b, client.Close())
	}
	return config
}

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
