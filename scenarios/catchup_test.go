package scenarios_test

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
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
	require.Contains(t, r.FailedChecks(), "gentleness", r)
}

// When this client reads again, it removes from its cache only the keys that its previous read returned. So it keeps a deleted key that it
// learned of through the watch, which must be diagnosed as merged-snapshot.
func TestKeyDeletedBeforeTheReloadCameOnlyFromTheWatch(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	load := services.Workload()
	follow := func(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
		keys, lastRead := map[string]string{}, map[string]string{}
		for ; ctx.Err() == nil; pause(ctx, time.Second) {
			list, err := client.Get(ctx, load.Prefixes[0], clientv3.WithPrefix())
			if err != nil {
				continue
			}
			for key := range lastRead {
				delete(keys, key)
			}
			clear(lastRead)
			for _, kv := range list.Kvs {
				lastRead[string(kv.Key)] = string(kv.Value)
			}
			maps.Copy(keys, lastRead)
			publish(harness.View{Facts: load.Facts(keys)})

			for response := range client.Watch(ctx, load.Prefixes[0], clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
				for _, e := range response.Events {
					keys[string(e.Kv.Key)] = string(e.Kv.Value)
					if e.Type == clientv3.EventTypeDelete {
						delete(keys, string(e.Kv.Key))
					}
				}
				publish(harness.View{Facts: load.Facts(keys)})
			}
		}
		return nil
	}

	r := runFollower(t, harness.NewCandidate("merges", harness.Mirror{Follow: follow}.New, load), "compacted-then-reads-fail")
	require.NotEmpty(t, r.Failed(), r)
	require.Equal(t, "merged-snapshot", r.Failed()[0].Diagnosis, r)
}
