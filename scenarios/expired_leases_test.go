package scenarios_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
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

func TestExpiredLeaseIsShownAndCounted(t *testing.T) {
	for name, c := range map[string]struct {
		steps string
		want  int
	}{
		"a lease expires while the client is cut off": {onAllMembers("5s for 15s Reset($)") + "until 25s", 1},
		"a short loss of renewals counts none":        {onAllMembers("5s for 1s DropKeepAlives($)") + "until 25s", 0},
		"a lease that a fault revokes is not counted": {"5s LoseLease(alpha); until 25s", 0},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			r := runFollower(t, harness.NewClient("mine", registerAgain, harness.Keys(map[string]string{"/limit": "17"})), c.steps)
			require.Equal(t, record.Passed, r.Outcome, r)
			require.Equal(t, c.want > 0, strings.Contains(r.Record.Transcript(record.TranscriptOptions{}), " has expired"))
			require.Equal(t, c.want, strings.Count(r.String(), "1 lease of the client expired"), r)

			text, err := json.Marshal(r)
			require.NoError(t, err)
			require.Equal(t, c.want > 0, strings.Contains(string(text), fmt.Sprintf(`"expired_leases":%d`, c.want)))
		})
	}
}
