//go:build unix

package programtest

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
	"github.com/stormwatch/stormwatch/harness/internal/etcd/engine"
	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// etcdFunctions is a shell library that uses etcd's JSON API, with a new connection for each request.
const etcdFunctions = `
call() { curl -sSf "$(echo {alpha} | cut -d, -f1)/v3/$1" -d "$2" && echo; }
encode() { printf '"%s"' "$(printf %s "$1" | base64)"; }
put() { call kv/put "{\"key\": $(encode $1), \"value\": $(encode $2), \"lease\": ${3:-0}}"; }
get() { call kv/range "{\"key\": $(encode $1)}"; }
has() { get $1 | grep -q "$(encode $2)"; }
grant() { call lease/grant "{\"ID\": $1, \"TTL\": ${2:-600}}"; }
`

// withEtcdFunctions returns e with shell commands that can call the functions in etcdFunctions. Each command exits at its first error.
func withEtcdFunctions(t *testing.T, e harness.Exec) harness.Exec {
	t.Helper()
	testutil.NeedTool(t, "curl")
	testutil.NeedTool(t, "grep")

	e.Files = map[string]string{"etcd.sh": etcdFunctions}
	for _, command := range []*string{&e.Command, &e.Setup, &e.Check} {
		if *command != "" {
			*command = "set -e; . {dir}/etcd.sh; " + *command
		}
	}

	return e
}

func TestSetupKeepsItsKeysAndLeases(t *testing.T) {
	testutil.Long(t)
	t.Parallel()

	e := withEtcdFunctions(t, harness.Exec{
		Command:   "true",
		Setup:     "has /shop/a loaded; put /shop/a changed; put /shop/b new; grant 77; put /session open 77",
		Workloads: []*harness.Workload{harness.Keys(map[string]string{"/shop/a": "loaded"})},
	})
	r := runCompressed(t, harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
		alpha := w.Cluster("alpha")
		shop := delivery.Range{Key: "/shop/", End: clientv3.GetPrefixRangeEnd("/shop/")}
		key := ""
		// Retry until a key is found, because RewritableKey returns none if its read times out.
		for key == "" {
			w.Sleep(w.Timing().Observe)
			key, _ = cluster.RewritableKey(t.Context(), (*cluster.Cluster)(alpha), shop)
		}
		require.Equal(t, "/shop/a", key)

		w.Inject(fault.LoseLease(alpha))
		require.False(t, cluster.IsEmpty(t.Context(), (*cluster.Cluster)(alpha), delivery.Range{Key: "/session"}))
		w.Skip("done")
	}}, e)
	require.Equal(t, "done", r.Cause)
}

// viewFunctions is a shell library. Its function value prints the current value of /shop/db. Its functions keys and facts print a view with
// that value and with the key /shop/db/name, which the setup command writes.
const viewFunctions = `
value() { get /shop/db | sed -n 's/.*"value":"\([^"]*\)".*/\1/p' | base64 -d; }
entries() { printf '{"/shop/db": "%s", "/shop/db/name": "from-setup"}' "$(value)"; }
keys() { echo "{\"clusters\": [{\"cluster\": \"alpha\", \"keys\": $(entries)}]}"; }
facts() { echo "{\"clusters\": [{\"cluster\": \"alpha\", \"facts\": {\"key\": $(entries | sed 's|/shop/db/name|name|')}}]}"; }
`

// Keys that the setup command writes are ignored in a view. The workload's key /shop/db also exists by the time the setup ends, but that
// key must still be checked.
func TestSetupKeyInViewIsIgnored(t *testing.T) {
	testutil.Long(t)
	t.Parallel()

	for _, form := range []string{"keys", "facts"} {
		t.Run(form, func(t *testing.T) {
			requireCorrectView(t, "{id}", "from-setup", harness.Exec{
				Setup:   "until get /shop/db | grep -q kvs; do sleep 0.05; done; put /shop/db/name from-setup",
				Command: viewFunctions + "while :; do " + form + "; sleep 0.05; done",
			})
		})
	}
}

func TestSetupMayOverwriteAKeyOfTheWorkload(t *testing.T) {
	testutil.Long(t)
	t.Parallel()

	e := withEtcdFunctions(t, harness.Exec{
		Setup:     "until get /shop/db | grep -q kvs; do sleep 0.05; done; put /shop/db overwritten",
		Command:   "true",
		Workloads: []*harness.Workload{harness.Writes(map[string]string{"/shop/db": "{id}"})},
	})
	timing := bound.Production()
	// Slow the workload down, so that its next periodic write cannot restore the value by luck before the test reads it.
	timing.Load = time.Second

	var value string
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
		err := w.Cluster("alpha").Do(t.Context(), func(ctx context.Context, d engine.Direct) error {
			response, err := d.Get(ctx, "/shop/db")
			if err == nil {
				value = string(response.Kvs[0].Value)
			}
			return err
		})
		require.NoError(t, err)
		w.Skip("done")
	}}
	harness.Execute(t.Context(), embedded.Engine{}, s, e.Candidate(), harness.Options{Timing: &timing})

	require.Regexp(t, `^\d+$`, value)
}

// requireCorrectView runs a program while the workload writes values made from template to /shop/db. The run must pass, and its record must
// not contain secret.
func requireCorrectView(t *testing.T, template, secret string, e harness.Exec) {
	t.Helper()
	writes := harness.Writes(map[string]string{"/shop/db": template})
	// Name the view entry for /shop/db/name just "name". In the built-in workloads, too, the name of an entry differs from its etcd key.
	factsByKey := writes.Facts
	writes.Facts = func(values map[string]string) harness.Facts {
		facts := harness.Facts{}
		for entry, value := range factsByKey(values) {
			entry.Name = strings.TrimPrefix(entry.Name, "/shop/db/")
			facts[entry] = value
		}
		return facts
	}
	e.Workloads = []*harness.Workload{writes}
	r := runCompressed(t, harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
		w.StartManager()
		w.Sleep(time.Second)
	}}, withEtcdFunctions(t, e))

	require.Equal(t, record.Passed, r.Outcome, "%s %v", r.Cause, r.Failed())
	require.NotEmpty(t, r.Record.Views)
	require.NotContains(t, fmt.Sprint(r.Record.Commits, r.Record.Views), secret)
}

func TestSetupSharesAllButTheEndpoints(t *testing.T) {
	testutil.Long(t)
	t.Parallel()

	e := harness.Exec{
		Setup:     "echo {port} {number} $COLOUR >>{dir}/shared; cp {dir}/endpoints {dir}/control",
		Command:   `test "$(cat {dir}/shared)" = "{port} 1 red" && test "$(cat {dir}/control)" != {alpha} && exit 42`,
		Env:       map[string]string{"COLOUR": "red"},
		Files:     map[string]string{"endpoints": "{alpha}"},
		Workloads: []*harness.Workload{harness.Keys(nil)},
	}
	r := runCompressed(t, harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) { w.StartManager() }}, e)
	require.Contains(t, r.Cause, "exit status 42")
}

func TestFailedSetupShowsItsOutputWithoutSecrets(t *testing.T) {
	testutil.Long(t)
	t.Parallel()

	started := filepath.Join(t.TempDir(), "started")
	e := harness.Exec{
		Command:   "touch " + shell.Quote(started) + " # {alpha}",
		Setup:     "seq 500; cat; init() { echo refused $2 $API_TOKEN >&2; }; init --password hunter2222; exit 3",
		Env:       map[string]string{"API_TOKEN": "opensesame"},
		Workloads: []*harness.Workload{harness.Keys(nil)},
	}
	r := runCompressed(t, harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) { w.StartManager() }}, e)

	require.Equal(t, record.NotJudged, r.Outcome)
	require.True(t, r.Usage)
	require.Regexp(t, `(?s)^the setup command failed: exit status 3; it has printed:\n1\n.*\nrefused \*\*\* \*\*\*$`, r.Cause)
	require.NoFileExists(t, started)
}
