package harness_test

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
)

// leaser puts a key under a new lease at each beat.
type leaser struct {
	ttl   int64
	every time.Duration
	lasts time.Duration // zero: until it is closed
	// pool is how many leases it uses in turn, and batch after how many beats it revokes the old ones; zero: no limit.
	pool, batch int
	// newKeys and newValues make each put differ. deletes removes the key after each put.
	newKeys, newValues, deletes bool
}

func (l leaser) run(ctx context.Context, c *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(l.lasts, time.Hour))
	defer cancel()
	var leases []clientv3.LeaseID
	beats := 0
	run.Poll(ctx, l.every, func() {
		if l.pool > 0 && len(leases) == l.pool {
			leases = append(leases[1:], leases[0])
		} else if granted, err := c.Grant(ctx, l.ttl); err == nil {
			leases = append(leases, granted.ID)
		} else {
			return
		}
		beats++
		key, value, last := "/instances/shop", "up", len(leases)-1
		if l.newKeys {
			key += fmt.Sprint(beats)
		}
		if l.newValues {
			value += fmt.Sprint(beats)
		}
		_, _ = c.Put(ctx, key, value, clientv3.WithLease(leases[last]))
		if l.deletes {
			_, _ = c.Delete(ctx, key)
		}
		if l.batch > 0 && beats%l.batch == 0 {
			for ; len(leases) > 1; leases = leases[1:] {
				_, _ = c.Revoke(ctx, leases[0])
			}
		}
	})
	return nil
}

func TestOnlyAbandonedLeasesPileUp(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		leaser
		piles bool
	}{
		"a lease for each heartbeat":     {leaser{ttl: 10, every: s, lasts: 10 * s}, true},
		"leases that outlast the run":    {leaser{ttl: 3600, every: s}, true},
		"three heartbeats in a TTL":      {leaser{ttl: 9, every: 3 * s}, false},
		"short leases that expire":       {leaser{ttl: 3, every: s / 4}, false},
		"a key for each job":             {leaser{ttl: 10, every: s, newKeys: true}, false},
		"the result of the last job":     {leaser{ttl: 10, every: s, newValues: true}, false},
		"a key that exists during a job": {leaser{ttl: 10, every: s, deletes: true}, false},
		"a pool":                         {leaser{ttl: 60, every: s, pool: 8}, false},
		"it revokes them in batches":     {leaser{ttl: 60, every: s, batch: 12}, false},
	} {
		t.Run(name, func(t *testing.T) {
			code := concurrently(test.run, func(ctx context.Context, _ *clientv3.Client) error { <-ctx.Done(); return nil })
			if !test.piles { // the heartbeats alone would not be judged
				code = concurrently(code, watching("/shop/", time.Hour))
			}
			r := execute(t, oneMember, harness.NewClient("leaser", code, harness.Keys(shopKeys)), func(w *harness.World) {
				w.StartManager()
				w.Sleep(20 * s)
			})
			const pile = "/instances/shop with the same value under a new lease, so that 5 of its leases were alive without a key"
			if test.piles {
				require.Contains(t, requireFailure(t, r, "leaks"), pile)
				require.Equal(t, "lease-leak", r.Failed()[0].Diagnosis)
				return
			}
			require.NotEqual(t, record.NotJudged, r.Outcome, r)
			require.NotContains(t, r.String(), "under a new lease") // Go code also has to revoke its leases when it is closed
		})
	}
}
