package scenarios_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/fakes/services"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// secondSource is a client that follows the advice for withheld-events. It watches through the first members that it is given, and rereads
// its keys at an interval, if it has one.
type secondSource struct {
	members int
	reread  time.Duration
}

func (s secondSource) candidate() harness.Candidate {
	c := harness.NewCandidate("second-source", harness.Mirror{Follow: s.follow, Client: setKeepalive}.New, services.Workload())
	c.Streams = s.members
	c.Timing = func(harness.ManagerTiming) harness.ManagerTiming { return harness.ManagerTiming{Poll: s.reread} }
	return c
}

func (s secondSource) follow(ctx context.Context, client *clientv3.Client, publish func(harness.View)) error {
	workload := services.Workload()
	var mu sync.Mutex
	var applied int64
	keys := map[string]string{}

	read := func() error {
		response, err := client.Get(ctx, workload.Prefixes[0], clientv3.WithPrefix())
		mu.Lock()
		defer mu.Unlock()
		if err != nil || response.Header.Revision < applied {
			return err
		}
		clear(keys)
		for _, kv := range response.Kvs {
			keys[string(kv.Key)] = string(kv.Value)
		}
		applied = response.Header.Revision
		publish(harness.View{Facts: workload.Facts(keys)})
		return nil
	}
	apply := func(events []*clientv3.Event) {
		mu.Lock()
		defer mu.Unlock()
		before := applied
		for _, e := range events {
			if e.Kv.ModRevision <= before {
				continue
			}
			applied = e.Kv.ModRevision
			keys[string(e.Kv.Key)] = string(e.Kv.Value)
			if e.Type == clientv3.EventTypeDelete {
				delete(keys, string(e.Kv.Key))
			}
		}
		publish(harness.View{Facts: workload.Facts(keys)})
	}

	if err := read(); err != nil {
		return err
	}
	start := applied + 1
	var watches sync.WaitGroup
	defer watches.Wait()
	endpoints := client.Endpoints()
	for _, endpoint := range endpoints[:min(s.members, len(endpoints))] {
		conn, err := client.Dial(endpoint)
		if err != nil {
			return err
		}
		watches.Go(func() {
			defer conn.Close()
			watcher := clientv3.NewWatchFromWatchClient(pb.NewWatchClient(conn), client)
			defer watcher.Close()
			for response := range watcher.Watch(ctx, workload.Prefixes[0], clientv3.WithPrefix(), clientv3.WithRev(start)) {
				apply(response.Events)
			}
		})
	}
	for s.reread > 0 && ctx.Err() == nil {
		pause(ctx, s.reread)
		_ = read() // the next read repairs a failed one
	}
	return nil
}

func TestAdviceForWithheldEventsWorks(t *testing.T) {
	testutil.Parallel(t)
	for _, name := range []string{"one-watch-silent", "progress-answered-events-withheld"} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			s := scenarioByName(t, name)

			plain := execute(t, s, secondSource{members: 1}.candidate())
			require.NotEmpty(t, plain.Failed(), plain)
			require.Equal(t, "withheld-events", plain.Failed()[0].Diagnosis, plain)

			for _, fixed := range []secondSource{{members: 2}, {members: 1, reread: 30 * time.Second}} {
				r := execute(t, s, fixed.candidate())
				require.Equal(t, record.Passed, r.Outcome, "%+v: %s", fixed, r)
			}
		})
	}
}

// The known line for withheld events must not accept a client that stays on a member whose fault it could have noticed.
func TestOnlyUnnoticeableSilenceIsWithheldEvents(t *testing.T) {
	testutil.Parallel(t)
	const withhold = "5s for 20s WithholdEvents(alpha/watched); "
	const delay = "5s for 30s DelayWatch(alpha/watched, 100ms); "
	for name, c := range map[string]struct{ steps, want string }{
		"delayed":               {"5s for 30s DelayWatch(alpha/watched, 20s)", "withheld-events"},
		"beside a mild fault":   {withhold + "5s for 20s DropKeepAlives(alpha/watched)", "withheld-events"},
		"without progress":      {withhold + "5s for 20s DropProgress(alpha/watched)", "stale-watch"},
		"on a member that hung": {withhold + "5s for 20s HangDisk(alpha/watched)", "stale-watch"},
		"on a slow member":      {delay + "5s for 30s DelayClients(alpha/watched, 20s)", "stale-watch"},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			r := runFollower(t, watcher{}.candidate(), c.steps)
			require.NotEmpty(t, r.Failed(), r)
			require.Equal(t, c.want, r.Failed()[0].Diagnosis, r)
		})
	}
}
