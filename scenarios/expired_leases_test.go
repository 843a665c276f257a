package scenarios_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// registerAgain keeps a key under a lease of 10 s, and registers again at once when it has lost the lease. It first tries to revoke
// the old lease, as concurrency.Session does.
func registerAgain(ctx context.Context, client *clientv3.Client) error {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		lease, err := client.Grant(ctx, 10)
		if err != nil {
			continue
		}
		if _, err := client.Put(ctx, "/nodes/a", "up", clientv3.WithLease(lease.ID)); err != nil {
			continue
		}
		if renewals, err := client.KeepAlive(ctx, lease.ID); err == nil {
			for range renewals {
			}
		}
		revoking, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		_, _ = client.Revoke(revoking, lease.ID)
		cancel()
	}
	return nil
}

// registerAndRevoke runs registerAgain, and also takes one lease of 3 s after another. It revokes each of these leases after 2.5 s.
func registerAndRevoke(ctx context.Context, client *clientv3.Client) error {
	var registration sync.WaitGroup
	defer registration.Wait()
	registration.Go(func() { _ = registerAgain(ctx, client) })
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		lease, err := client.Grant(ctx, 3)
		if err != nil {
			continue
		}
		select {
		case <-time.After(2500 * time.Millisecond):
		case <-ctx.Done():
		}
		revoking, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		_, _ = client.Revoke(revoking, lease.ID)
		cancel()
	}
	return nil
}

// registerSlowly keeps a key under a lease of 2 s, but sends its first put only shortly before that lease would expire.
func registerSlowly(ctx context.Context, client *clientv3.Client) error {
	pause := 1600 * time.Millisecond
	for time.Sleep(500 * time.Millisecond); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		lease, err := client.Grant(ctx, 2)
		if err != nil {
			continue
		}
		time.Sleep(pause)
		pause = 0
		if _, err := client.Put(ctx, "/nodes/a", "up", clientv3.WithLease(lease.ID)); err != nil {
			continue
		}
		if renewals, err := client.KeepAlive(ctx, lease.ID); err == nil {
			for range renewals {
			}
		}
	}
	return nil
}

func TestExpiredLeaseIsShownAndCounted(t *testing.T) {
	cutOff := onAllMembers("5s for 15s Reset($)") + "until 25s"
	for name, c := range map[string]struct {
		client func(context.Context, *clientv3.Client) error
		steps  string
		want   int
	}{
		"counts a lease that expires while the client is cut off": {registerAgain, cutOff, 1},
		"counts a lease that expires after its keys were deleted": {registerAgain, "4900ms DeleteKeys(alpha); " + cutOff, 1},
		"counts no lease if renewals are dropped for only 1 s": {
			registerAgain, onAllMembers("5s for 1s DropKeepAlives($)") + "until 25s; generated", 0,
		},
		"a lease that a fault revokes is not counted": {registerAgain, "5s LoseLease(alpha); until 25s", 0},
		"does not count a lease that a fault revokes just before a write": {
			registerSlowly, "trial startup; 0s LoseLeaseBeforeWrite(alpha, 1, Put)", 0,
		},
		"does not count a lease that the client revoked without getting an answer": {
			registerAndRevoke, onAllMembers("5s for 15s DropAnswer($, LeaseRevoke)") + "until 25s", 0,
		},
		"counts a lease that survives a restore and then expires": {
			registerAgain, "2s Backup(alpha); 5s for 30s BlackholeManager(alpha, 1); 6s Restore(alpha); until 40s", 1,
		},
		"does not count a lease that disappears in a restore from an older backup": {
			registerAgain, "1s LoseLease(alpha); 8s Backup(alpha); 9s LoseLease(alpha); 20s Restore(alpha); until 40s", 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			r := runFollower(t, harness.NewClient("mine", c.client, harness.Keys(map[string]string{"/limit": "17"})), c.steps)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.Equal(t, c.want > 0, strings.Contains(r.Record.Transcript(record.TranscriptOptions{}), " has expired"))
			require.Equal(t, c.want, strings.Count(r.String(), "1 lease of the client expired"), r)

			text, err := json.Marshal(r)
			require.NoError(t, err)
			require.Equal(t, c.want > 0, strings.Contains(string(text), fmt.Sprintf(`"expired_leases":%d`, c.want)))
		})
	}
}
