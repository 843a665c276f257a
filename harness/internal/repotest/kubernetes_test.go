package repotest

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

var mistakes = flag.String("mistakes", "", "the binary of examples/kubernetes/mistakes; $KUBEBUILDER_ASSETS must have kube-apiserver")

func TestControllerMistakesFailAndFixesPass(t *testing.T) {
	if *mistakes == "" {
		testutil.Unavailable(t, "make test-kubernetes builds the controllers and an API server")
	}
	known, drains := filepath.Join(t.TempDir(), "known.txt"), filepath.Join(t.TempDir(), "drains.txt")
	require.NoError(t, os.WriteFile(drains, []byte("lock-held-too-long\nearly-release\n"), 0o600))
	require.NoError(t, os.WriteFile(known, []byte("owner-suspended: suspended-leader\n"), 0o600))
	for _, c := range []struct{ controller, scenario, want string }{
		{"unfinished", "killed-between-writes", `unfinished-object: .*\n.*was killed .*\n.*parent-\w+ had not got its ServiceAccount`},
		{"duplicates", "killed-between-writes", `duplicate-child: .*\n.*was killed .*\n.*had 2 identical children`},
		{"unfinished", "request-faults", `unfinished-object: .*\n.*After the API server .* for the new ConfigMap default/parent-\w+:`},
		{"duplicates", "request-faults", `duplicate-child: (?s:.*)try 'cluster alpha 1; 0s (RefuseRequest|LoseResponse)\(alpha, 1, \w+:`},
		{"counts", "cache-lags", `duplicate-child: .*\n.*After the watch events of Secret came 3s late`},
		{"collects", "owner-blackholed", `deleted-in-use: .*\n.*deleted Secret default/wanted-`},
		{"copies", "owner-suspended", `undone-write: .*\n.*set data.limit of ConfigMap default/copy back`},
		{"drains", "rolling-update", `early-release: .*\n.*default/ticks \S+ after replica 2 had taken the lease`},
		{"drains", "owner-blackholed", `lock-held-too-long: .*\n.*changed ConfigMap default/ticks`},
		{"campaigns", "owner-blackholed", `lock-held-too-long: .*\n.*default/ticks \S+ after replica 2 had taken the lease`},
		{"shards", "api-server-killed", `changed ConfigMap default/shard-\d \S+ after`},
		{"heartbeat", "owner-suspended", `known: one owner`},
		{"applies", "rolling-update", `lock-not-checked: (?s:.*)--any-replica 'ConfigMap default/shared'`},
	} {
		t.Run(c.controller+"/"+c.scenario, func(t *testing.T) {
			t.Parallel()
			run := func(flags string, more ...string) (string, int) {
				command := "exec '" + *mistakes + "' --number {number} " + flags + " " + c.controller
				return runStormwatch(t, t.TempDir(), nil, append([]string{"run", c.scenario, "--kubernetes", "--exec", command},
					more...)...)
			}
			output, _ := run("", "--known", known)
			require.Regexp(t, c.want, output)
			var flags []string
			// Even with --fixed, the controller "collects" has the problems of the controller "drains", so they are accepted as known.
			if c.controller == "collects" {
				flags = []string{"--known", drains}
			}
			output, code := run("--fixed", flags...)
			require.Zero(t, code, output)
			require.Contains(t, output, "0 failed, 0 not judged")
			require.NotContains(t, output, "skipped")
			require.NotRegexp(t, "untested lease|is not ready", output, "the etcd traffic is the API server's")
		})
	}
}

func TestControllerMistakesOfCleanupNeedACheck(t *testing.T) {
	if *mistakes == "" {
		testutil.Unavailable(t, "make test-kubernetes builds the controllers and an API server")
	}
	check := []string{"--check", "'" + *mistakes + "' check-grants"}
	for name, c := range map[string]struct {
		flags, scenario string
		check           []string
		code            int
		want, not       string
	}{
		"fails a controller that leaks a Secret when --check looks for leaks": {
			"", "request-faults", check, 1, `refused one deletion of Secret for the deleted ConfigMap`, "#finalizers",
		},
		"passes the fixed controller when --check looks for leaks": {
			"--fixed", "request-faults", check, 0, "1 passed", "#finalizers",
		},
		"passes a leaking controller without --check and notes that leftovers were not checked": {
			"", "request-faults", nil, 0, "not checked: what a finalizer leaves behind", "failed cleanups",
		},
		"passes a leaking controller when no request is refused and notes that failed cleanups were not checked": {
			"", "parent-deleted", check, 0, "not checked: failed cleanups", "leaves behind",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			args := []string{"run", c.scenario, "--kubernetes", "--exec", "exec '" + *mistakes + "' " + c.flags + " leaks"}
			output, code := runStormwatch(t, t.TempDir(), nil, append(args, c.check...)...)
			require.Equal(t, c.code, code, output)
			require.Regexp(t, c.want, output)
			require.NotContains(t, output, c.not)
		})
	}
}
