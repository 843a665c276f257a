package cli

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// switched returns a client that watches its configuration, and a key that would shut it down.
func switched() harness.Candidate {
	c := harness.NewClient("switched", func(ctx context.Context, client *clientv3.Client) error {
		config, shutdown := client.Watch(ctx, "/config/", clientv3.WithPrefix()), client.Watch(ctx, "/shutdown")
		for {
			select {
			case <-config:
			case <-shutdown:
				return nil
			case <-ctx.Done():
				return nil
			}
		}
	}, harness.Keys(map[string]string{"/config/limit": "17"}))
	c.Client = harness.RecommendedSettings
	return c
}

func TestEachCommandAcceptsAKnownIdleWatch(t *testing.T) {
	testutil.Long(t)
	const line = "idle-watch: /shutdown"
	for name, args := range map[string][]string{
		"run":  {"run", "calm"},
		"try":  {"try", "cluster alpha 1; until 5s"},
		"gate": {"run", "calm", "--against", "./old"},
		"soak": {"soak", "--seeds", "1-1", "--explain=false"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(envOnlyCandidate, "switched")
			writeOldBuild(t, oldRunsAsUsual)
			c := call(t.Context(), args...)
			require.Equal(t, exitNotJudged, c.code, c.stdout+c.stderr)
			require.Contains(t, c.stdout, "for --known:\n  "+line+"\n")

			require.NoError(t, os.RemoveAll("soak-switched"))
			require.NoError(t, os.WriteFile("known.txt", []byte(line), 0o600))
			c = call(t.Context(), append(args, "--known", "known.txt")...)
			require.Equal(t, exitPassed, c.code, c.stdout+c.stderr)
			require.NotContains(t, c.stdout, "the old build was not judged")
			require.NotContains(t, c.stdout, "Not seen")
			require.NotContains(t, c.stderr, "warning: --known")
		})
	}
}
