package harness_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
)

// With WatchOn, StartManager closes the links to all other members, so that the manager has to attach to the chosen one. StartManager must
// reopen those links before it returns.
func TestPlacementReopensOtherLinks(t *testing.T) {
	var given harness.Target
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return applyStub{m, func(ctx context.Context, targets []harness.Target) error {
			if len(targets) > 0 {
				given = targets[0]
			}
			return m.Apply(ctx, targets)
		}}
	})
	r := execute(t, threeMembers, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager(harness.WatchOn(alpha.Member("m2")))
		for _, m := range alpha.Members() {
			config := given.Config()
			config.Endpoints = []string{m.Endpoint()}
			client, err := clientv3.New(config)
			if err != nil {
				w.Abort(err)
			}
			ctx, cancel := context.WithTimeout(context.Background(), w.Timing().RequestTimeout)
			_, err = client.Get(ctx, counters.Prefix)
			cancel()
			if err := errors.Join(err, client.Close()); err != nil {
				w.Abort(fmt.Errorf("through %s: %w", m, err))
			}
		}
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}

func TestOneEndpointFollowsPlacement(t *testing.T) {
	var given []string
	c := wrapPlain(func(m harness.Manager) harness.Manager {
		return applyStub{m, func(ctx context.Context, targets []harness.Target) error {
			given = append(given, targets[0].Endpoints...)
			return m.Apply(ctx, targets)
		}}
	})
	c.OneEndpoint = true
	r := execute(t, threeMembers, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		on := alpha.Followers()[0]
		w.StartManager(harness.WatchOn(on))
		require.Equal(t, []string{on.Endpoint()}, given)
		hang := w.Inject(fault.HangDisk(on))
		// This requires no recovery, because the only member that the manager knows is hung.
		hang.RequireRecovery(alpha)
		hang.Heal()
		w.RequireFresh(alpha)
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
	require.Contains(t, r.Record.Transcript(record.TranscriptOptions{}), "the control client's reads from it fail or take longer than")
}
