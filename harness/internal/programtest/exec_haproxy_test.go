//go:build unix

package programtest

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const plainVariable = "STORMWATCH_TEST_PLAIN"

// TestPlainProgram is a program that watches with clientv3's defaults. It runs in a child process.
func TestPlainProgram(t *testing.T) {
	mode := os.Getenv(plainVariable)
	if mode == "" {
		t.Skip("this process was not started as a program")
	}
	config := clientv3.Config{Endpoints: strings.Split(flag.Arg(0), ",")}
	var err error
	if mode == "secure" {
		config.TLS, err = transport.TLSInfo{CertFile: flag.Arg(1), KeyFile: flag.Arg(2), TrustedCAFile: flag.Arg(3)}.ClientConfig()
		require.NoError(t, err)
		config.Username, config.Password = flag.Arg(4), flag.Arg(5)
	}
	c, err := clientv3.New(config)
	require.NoError(t, err)
	if mode == "sync" {
		require.NoError(t, c.Sync(t.Context()))
	}
	require.NoError(t, watchShop(t.Context(), c))
}

func plainCommand(mode, args string) string {
	return fmt.Sprintf("%s=%s %s -test.run '^TestPlainProgram$' {alpha} %s", plainVariable, mode, testBinary, args)
}

// runBehindHAProxy runs a program that reaches etcd through HAProxy. It calls body once the program is watching on the leader of the
// cluster alpha.
func runBehindHAProxy(t *testing.T, p harness.Exec, timing bound.Timing, body func(*harness.World, *harness.Cluster)) *harness.Result {
	testutil.NeedTool(t, "haproxy")
	t.Parallel()
	p.HAProxy, p.Workloads = true, []*harness.Workload{harness.Keys(shopKeys)}
	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3}}, Body: func(w *harness.World) {
		w.StartManager(harness.WatchOn(w.Cluster("alpha").Leader()))
		body(w, w.Cluster("alpha"))
	}}
	return harness.Repeat(t, func() *harness.Result {
		return harness.Execute(t.Context(), embedded.Engine{}, s, p.Candidate(), harness.Options{Timing: &timing})
	})
}

func TestHAProxyMovesWatchOffHungLeader(t *testing.T) {
	testutil.Long(t)
	p := harness.Exec{
		Command: plainCommand("secure", "{alpha.cert} {alpha.key} {alpha.cacert} {alpha.user} {alpha.password}"), OneEndpoint: true,
	}
	var connections int
	r := runBehindHAProxy(t, p, bound.Outside(), func(w *harness.World, alpha *harness.Cluster) {
		w.Inject(fault.HangDisk(alpha.Leader())).RequireRecovery(alpha)
		connections = len(w.Snapshot().Connections)
	})
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Greater(t, r.Recovery, time.Second, "the hang must have hit the program")
	require.Equal(t, 2, connections, "health checks are not the program's connections")
	require.NotContains(t, r.String(), "bypassed")
}

func TestBypassOfHAProxyIsReported(t *testing.T) {
	testutil.Long(t)
	r := runBehindHAProxy(t, harness.Exec{Command: plainCommand("sync", "")}, bound.Compressed(), func(*harness.World, *harness.Cluster) {})
	require.Contains(t, r.String(), "not tested: the program behind HAProxy, since it bypassed it")
}

func TestHAProxyOutlivesAndRevealsProcesses(t *testing.T) {
	testutil.Long(t)
	processes := map[int]bool{}
	p := harness.Exec{Command: plainCommand("watch", "")}
	r := runBehindHAProxy(t, p, bound.Compressed(), func(w *harness.World, alpha *harness.Cluster) {
		w.Inject(fault.KillManager(1)).Heal()
		w.RequireFresh(alpha)
		for _, f := range w.Snapshot().DeliveryLog("alpha").Follows {
			processes[f.Process] = true
		}
	})
	require.Equal(t, record.Passed, r.Outcome, r)
	// Only on Linux can the harness find out which process a connection belongs to.
	if runtime.GOOS == "linux" {
		require.Len(t, processes, 2, "connections belong to the program's processes, not to HAProxy's")
	}
}
