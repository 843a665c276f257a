package settings_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/scenarios"
)

// etcd's JSON API omits the field of an empty value, and a value may be invalid UTF-8. The Python clients in the documentation must handle
// both.
func TestDocumentedClientsSurviveOddValues(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "python3")
	sources := []string{read(t, "../programs/checked.py"), read(t, "../programs/client.py")}
	inCluster(t, embedded.Engine{}, bound.Outside(), "values", func(f *fixture) {
		etcd := must(clientv3.New(f.target.Config()))
		defer etcd.Close()
		shows := func(i int, source string) {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			must(etcd.Put(ctx, "/services/empty", ""))
			must(etcd.Put(ctx, "/services/binary", "\xff"))
			client := exec.CommandContext(ctx, "python3", "-u", "-c", source, "alpha="+strings.Join(f.target.Endpoints, ","))
			client.Stderr = os.Stderr
			views := bufio.NewScanner(must(client.StdoutPipe()))
			require.NoError(f, client.Start())
			defer func() { cancel(); _ = client.Wait() }() // The Python client never exits by itself.
			require.True(f, views.Scan(), "it printed no view")
			require.Contains(f, views.Text(), `"/services/empty": ""`)
			watched := fmt.Sprint("/services/watched", i)
			must(etcd.Put(ctx, watched, ""))
			for !strings.Contains(views.Text(), watched+`": ""`) {
				require.True(f, views.Scan(), "it did not show the event")
			}
		}
		for i, source := range sources {
			shows(i, source)
		}
	})
}

const watcherVariable = "SETTINGS_WATCHER_ENDPOINTS"

// TestMain turns the test binary into a plain clientv3 watcher with the advised keepalive, if watcherVariable is set.
func TestMain(m *testing.M) {
	endpoints := os.Getenv(watcherVariable)
	if endpoints == "" {
		os.Exit(m.Run())
	}
	client := must(clientv3.New(clientv3.Config{
		Endpoints: strings.Split(endpoints, ","), DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
	}))
	rev := must(client.Get(context.Background(), "/services/", clientv3.WithPrefix())).Header.Revision
	for range client.Watch(context.Background(), "/services/", clientv3.WithPrefix(), clientv3.WithRev(rev+1)) {
	}
}

func TestAdvisedTimeoutsMeetOurLimits(t *testing.T) {
	if *programs == "" {
		testutil.Unavailable(t, "it needs -programs, and takes minutes: run make test-settings")
	}
	plain := read(t, "../programs/client.py")
	limited := strings.Replace(plain, "revision + 1}})", "revision + 1}}, timeout=15)", 1)
	require.NotEqual(t, plain, limited)
	for name, program := range map[string]harness.Exec{
		"clientv3": {Command: shell.Quote(os.Args[0]), Env: map[string]string{watcherVariable: "{alpha}"}},
		"json":     {Command: "python3 {dir}/client.py alpha={alpha}", Files: map[string]string{"client.py": limited}},
	} {
		program.Workloads = []*harness.Workload{services.Workload()}
		for _, s := range scenarios.All() {
			if !slices.Contains([]string{"member-frozen", "client-blackholed", "half-open-connection", "two-members-blackholed"}, s.Name) {
				continue
			}
			t.Run(name+"/"+s.Name, func(t *testing.T) {
				t.Parallel()
				timing := bound.Outside()
				r := harness.Repeat(t, func() *harness.Result {
					return harness.Execute(t.Context(), embedded.Engine{}, s, program.Candidate(), harness.Options{Timing: &timing})
				})
				require.Equal(t, record.Passed, r.Outcome, r)
				t.Logf("stale for %v of %v", r.MaxStaleness, r.Bound)
			})
		}
	}
}
