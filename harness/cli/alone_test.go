package cli

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/flawed"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// envOnlyCandidate is an environment variable. If it is set, it selects the only candidate of the catalogue; see onlyCandidate.
const envOnlyCandidate = "STORMWATCH_TEST_ONLY_CANDIDATE"

func onlyCandidate(name string) harness.Candidate {
	switch name {
	case "hoarding":
		return hoarding()
	case "switched":
		return switched()
	}
	for _, c := range flawed.All() {
		if c.Name == name {
			return c
		}
	}
	panic("no candidate " + name)
}

// hoarding returns a correct manager with one more client for each cluster, which it closes only when it is closed itself.
func hoarding() harness.Candidate {
	c := counters.Polling()
	c.Name = "hoarding"
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := counters.Polling().New(s)
		return &hoarder{Manager: m}, err
	}
	return c
}

type hoarder struct {
	harness.Manager
	clients []*clientv3.Client
}

func (h *hoarder) Apply(ctx context.Context, targets []harness.Target) error {
	for _, t := range targets[min(len(h.clients), len(targets)):] {
		client, err := clientv3.New(t.Config())
		if err != nil {
			return err
		}
		h.clients = append(h.clients, client)
		if _, err := client.Get(ctx, "/version"); err != nil {
			return err
		}
	}
	return h.Manager.Apply(ctx, targets)
}

func (h *hoarder) Close() error {
	err := h.Manager.Close()
	for _, client := range h.clients {
		if closeErr := client.Close(); !errors.Is(closeErr, context.Canceled) {
			err = errors.Join(err, closeErr)
		}
	}
	return err
}

func TestTryRerunsWithoutAStepThatHidesABug(t *testing.T) {
	testutil.Long(t)
	for name, test := range map[string]struct{ candidate, steps, hiding, want string }{
		"a harmless fault": {
			"no-progress", "cluster alpha 3; watch alpha/m1; workload services; 2s for 15s Rest(alpha)",
			"2s for 15s SlowDisk(alpha/m1, 1ms)", "false-idle-timeout",
		},
		"a rival": {"hoarding", "cluster alpha 1; cluster beta 1; 5s Apply(alpha); until 20s", "1s Rival()", "connection to beta/m1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(envOnlyCandidate, test.candidate)
			whole := test.steps + "; " + test.hiding
			c := call(t.Context(), "try", whole, "--whole")
			require.Equal(t, exitPassed, c.code, "the step must hide the bug: %s", c.stdout+c.stderr)

			c = call(t.Context(), "try", whole)
			require.Equal(t, exitFailed, c.code, c.stdout)
			require.Contains(t, c.stdout, test.want)
			require.NotContains(t, c.stdout, test.hiding)

			t.Setenv(envOnlyCandidate, "")
			c = call(t.Context(), "try", whole, "--workload", "counters", "--brief")
			require.Equal(t, exitPassed, c.code, "a correct client must pass each part: %s", c.stdout+c.stderr)
		})
	}
}
