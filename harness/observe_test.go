package harness_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/record"
)

// keyOwnerStub wraps a manager, and reports key as an own key (one that the manager maintains) in the given cluster only.
type keyOwnerStub struct {
	harness.Manager
	cluster, key string
}

func (o keyOwnerStub) OwnKeys(cluster string) []string {
	if cluster != o.cluster {
		return nil
	}
	return []string{o.key}
}

// The harness looks for the manager's own keys again at the start of each tenure. If a key exists then and is briefly missing much later,
// the evidence must say that the key disappeared, and not that it was missing since the tenure began.
func TestOwnKeysAreRecheckedEachTenure(t *testing.T) {
	const key = "/own"
	c := wrapPlain(func(m harness.Manager) harness.Manager { return keyOwnerStub{m, "beta", key} })
	r := execute(t, twoClusters, c, func(w *harness.World) {
		alpha, beta := w.Cluster("alpha"), w.Cluster("beta")
		change := func(change func(context.Context, harness.Direct) error) {
			direct, err := beta.Leader().Direct()
			if err == nil {
				err = change(context.Background(), direct)
			}
			if err != nil {
				w.Abort(err)
			}
		}
		put := func(ctx context.Context, d harness.Direct) error { _, err := d.Put(ctx, key, "v"); return err }
		remove := func(ctx context.Context, d harness.Direct) error { _, err := d.Delete(ctx, key); return err }

		change(put)
		w.StartManager()
		// The harness looks for own keys once per election timeout, so wait until it has seen the key.
		w.Sleep(2 * w.Timing().Election)
		w.Manage(alpha)
		w.Manage(alpha, beta)
		w.Sleep(time.Minute)
		change(remove)
		w.Sleep(w.Bounds().Attach())
		change(put)
	})
	require.Len(t, r.Record.Tenures, 3)
	for _, k := range r.Record.Keys {
		require.Equal(t, map[string]int{"beta": 1}[k.Cluster], k.Own, "how many keys the manager keeps in %s", k.Cluster)
	}
	for _, v := range r.Verdicts {
		if v.Check == "own keys" {
			require.Contains(t, v.Evidence, "beta: own key /own disappeared at ")
		}
	}
}

// A service may register itself under the prefix in which it looks for other services. Its view then has an entry that the workload never
// wrote, which must not fail the run.
func TestViewMayIncludeOwnWrites(t *testing.T) {
	c := counters.Polling()
	c.New = func(s harness.Setup) (harness.Manager, error) {
		m, err := counters.Polling().New(s)
		return applyStub{m, func(ctx context.Context, targets []harness.Target) error {
			client, err := clientv3.New(targets[0].Config())
			if err != nil {
				return err
			}
			defer client.Close()
			_, err = client.Txn(ctx).Then(clientv3.OpPut(counters.Prefix+"me", "7")).Commit()
			return errors.Join(err, m.Apply(ctx, targets))
		}}, err
	}
	r := execute(t, oneMember, c, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		w.Inject(fault.Backup(alpha))
		w.Sleep(w.Timing().Election)
		w.Inject(fault.Restore(alpha)).RequireRecovery(alpha)
	})
	require.Equal(t, record.Passed, r.Outcome, r.String())
}
