package scenarios_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestOnlyTheClientsOwnCallsCountAsRequests(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	// readsWithin returns a client that makes five reads once a second. It repeats a read at once if the read takes longer than timeout.
	readsWithin := func(timeout time.Duration) harness.Candidate {
		return harness.NewClient("reads", func(ctx context.Context, client *clientv3.Client) error {
			read := func() error {
				ctx, cancel := context.WithTimeout(ctx, timeout)
				defer cancel()
				_, err := client.Get(ctx, "/limit")
				return err
			}
			for ; ctx.Err() == nil; pause(ctx, time.Second) {
				var reads sync.WaitGroup
				for range 5 {
					reads.Go(func() {
						for errors.Is(read(), context.DeadlineExceeded) {
						}
					})
				}
				reads.Wait()
			}
			return nil
		}, harness.Keys(map[string]string{"/limit": "17"}))
	}
	readsFail := outage(func(m harness.Referrer) fault.Fault { return fault.FailRequest(m, "Range") }, 3*time.Second, 0)

	r := execute(t, readsFail, readsWithin(time.Minute))
	require.Equal(t, record.Passed, r.Outcome, r)

	r = execute(t, readsFail, readsWithin(5*time.Millisecond))
	require.Contains(t, r.FailedOracles(), "gentleness", r)
}
