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
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
)

// leaser is a client that puts a key under a new lease at a fixed interval.
type leaser struct {
	ttl   int64
	every time.Duration
	lasts time.Duration // how long the client keeps putting; zero means until it is closed
	// pool is the number of leases that the client reuses in turn, and zero means a new lease for each put. batch is the number of puts
	// after which the client revokes its old leases, and zero means never.
	pool, batch int
	// newKeys gives each put a new key, and newValues gives each put a new value. deletes removes the key after each put.
	newKeys, newValues, deletes bool
}

func (l leaser) run(ctx context.Context, c *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(l.lasts, time.Hour))
	defer cancel()
	var leases []clientv3.LeaseID
	beats := 0
	runstate.Poll(ctx, l.every, func() {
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
		"reports a leak if the same put gets a new 10 s lease every second": {leaser{ttl: 10, every: s, lasts: 10 * s}, true},
		"reports a leak if the same put gets a new 1 h lease every second":  {leaser{ttl: 3600, every: s}, true},
		"allows a new lease for each put at three puts per TTL":             {leaser{ttl: 9, every: 3 * s}, false},
		"allows abandoned leases that expire after 3 s":                     {leaser{ttl: 3, every: s / 4}, false},
		"allows a new lease for each new key":                               {leaser{ttl: 10, every: s, newKeys: true}, false},
		"allows a new lease for each new value":                             {leaser{ttl: 10, every: s, newValues: true}, false},
		"allows a new lease for a key that is deleted after each put":       {leaser{ttl: 10, every: s, deletes: true}, false},
		"allows a pool of eight leases that are reused in turn":             {leaser{ttl: 60, every: s, pool: 8}, false},
		"allows old leases that are revoked after every 12 puts":            {leaser{ttl: 60, every: s, batch: 12}, false},
	} {
		t.Run(name, func(t *testing.T) {
			code := concurrently(test.run, func(ctx context.Context, _ *clientv3.Client) error { <-ctx.Done(); return nil })
			// A client that only puts keys would not be judged, so add a watch.
			if !test.piles {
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
			// The run need not pass, because this client does not revoke its leases when it is closed. Only the report of piled-up leases
			// must be absent.
			require.NotContains(t, r.String(), "under a new lease")
		})
	}
}
