package main

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

var mistakes = flag.String("mistakes", "", "the binary of examples/kubernetes/mistakes; $KUBEBUILDER_ASSETS must have kube-apiserver")

func TestControllerMistakesFailAndFixesPass(t *testing.T) {
	if *mistakes == "" {
		t.Skip("make test-kubernetes builds the controllers and an API server")
	}
	known := filepath.Join(t.TempDir(), "known.txt")
	require.NoError(t, os.WriteFile(known, []byte("owner-suspended: suspended-leader\n"), 0o600))
	for _, c := range []struct{ controller, scenario, want string }{
		{"unfinished", "killed-between-writes", `ConfigMap default/parent-\w+ never got its ServiceAccount`},
		{"duplicates", "killed-between-writes", `had 2 identical children`},
		{"copies", "owner-suspended", `set data.limit of ConfigMap default/copy back to an earlier value`},
		{"drains", "rolling-update", `replica 1 changed ConfigMap default/ticks \S+ after replica 2 had taken the lease`},
		{"drains", "owner-blackholed", `replica 1 changed ConfigMap default/ticks \S+ after`},
		{"shards", "api-server-killed", `replica \d changed ConfigMap default/shard-\d \S+ after`},
		{"heartbeat", "owner-suspended", `known: one owner`},
		{"applies", "rolling-update", `--any-replica 'ConfigMap default/shared'`},
	} {
		t.Run(c.controller+"/"+c.scenario, func(t *testing.T) {
			t.Parallel()
			run := func(flags string, more ...string) (string, int) {
				command := "exec '" + *mistakes + "' --number {number} " + flags + " " + c.controller
				return asStormwatch(t, t.TempDir(), nil, append([]string{"run", c.scenario, "--kubernetes", "--exec", command}, more...)...)
			}
			output, _ := run("", "--known", known)
			require.Regexp(t, c.want, output)
			output, code := run("--fixed")
			require.Zero(t, code, output)
			require.Contains(t, output, "1 passed")
		})
	}
}
