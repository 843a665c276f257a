package harness_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

type clientCode = func(context.Context, *clientv3.Client) error

var shopKeys = map[string]string{"/shop/a": "1", "/shop/b": "2", "/shop/c": "3", "/other/a": "4"}

// watching returns a client that watches a prefix for the given time. The client panics if the workload changes a value of shopKeys.
func watching(prefix string, long time.Duration) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		ctx, cancel := context.WithTimeout(ctx, long)
		defer cancel()
		for r := range c.Watch(ctx, prefix, clientv3.WithPrefix()) {
			for _, e := range r.Events {
				if want, ok := shopKeys[string(e.Kv.Key)]; ok && want != string(e.Kv.Value) {
					panic(e)
				}
			}
		}
		return nil
	}
}

// polling sends a request at intervals, and waits for each answer until a timeout.
func polling(every, timeout time.Duration, op clientv3.Op) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		runstate.Poll(ctx, every, func() {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			_, _ = c.Do(ctx, op)
		})
		return nil
	}
}

// registering returns a client that keeps a key named after its lease. When the lease is lost, the client registers again, until it has
// used the given number of leases.
func registering(leases int) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		for n := 0; n < leases && ctx.Err() == nil; n++ {
			session, err := concurrency.NewSession(c, concurrency.WithTTL(6))
			if err != nil {
				return err
			}
			_, _ = c.Put(ctx, fmt.Sprintf("/nodes/%d/address", session.Lease()), "here", clientv3.WithLease(session.Lease()))
			select {
			case <-session.Done():
			case <-ctx.Done():
			}
			_ = session.Close()
		}
		return nil
	}
}

func concurrently(all ...clientCode) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		var running errgroup.Group
		for _, run := range all {
			running.Go(func() error { return run(ctx, c) })
		}
		return running.Wait()
	}
}

func TestViewlessCodeIsJudgedByTraffic(t *testing.T) {
	testutil.Long(t)
	const s, long = time.Second, time.Hour
	hang, kill := fault.HangDisk, fault.Kill
	revoke := func(m harness.Referrer) fault.Fault { return fault.LoseLease(m.(*harness.Member).Cluster()) }
	get := func(o ...clientv3.OpOption) clientv3.Op {
		return clientv3.OpGet("/shop/", append(o, clientv3.WithPrefix())...)
	}
	watch := watching("/shop/", long)
	once := func(ctx context.Context, c *clientv3.Client) error { _, err := c.Do(ctx, get()); return err }
	unrenewed := func(ctx context.Context, c *clientv3.Client) error {
		lease, err := c.Grant(ctx, 5)
		if err == nil {
			_, err = c.Put(ctx, "/nodes/1", "", clientv3.WithLease(lease.ID))
		}
		return err
	}
	givesUp := func(ctx context.Context, c *clientv3.Client) error {
		return runstate.PollUntil(ctx, s, func() bool {
			ctx, cancel := context.WithTimeout(ctx, s)
			defer cancel()
			return once(ctx, c) != nil
		})
	}
	const passed, failed, unjudged = record.Passed, record.Failed, record.NotJudged
	for name, test := range map[string]struct {
		code     clientCode
		fault    func(harness.Referrer) fault.Fault
		want     record.Outcome
		wantText string
	}{
		"fails a watch that stays on a leader whose disk hangs":  {watch, hang, failed, "of /shop/c, committed at"},
		"passes a watch that resumes after the leader is killed": {watch, kill, passed, ""},
		"fails a watch of all keys that stays on a hung leader":  {watching("", long), hang, failed, "freshness"},
		"fails a stale watch although the client polls another prefix": {
			concurrently(watching("/other/", long), polling(s, s, get())), hang, failed, "of /other/a",
		},
		"fails a stale watch although the client polls the number of keys": {
			concurrently(watch, polling(s, s, get(clientv3.WithCountOnly()))), hang, failed, "freshness",
		},
		"fails a stale watch although the client polls the first key": {
			concurrently(watch, polling(s, s, get(clientv3.WithLimit(1)))), hang, failed, "of /shop/c",
		},
		"passes a client that closes one of its two watches": {
			concurrently(watch, watching("/other/", 3*s)), kill, passed, "",
		},
		"does not judge a client that closes its only watch": {
			watching("/shop/", 3*s), hang, unjudged, "had stopped following /shop/*",
		},

		"passes a poll of a prefix while the leader hangs":  {polling(s, s, get()), hang, passed, ""},
		"passes a poll every 8 s when the leader is killed": {polling(8*s, s, get()), kill, passed, ""},
		"passes a poll of one key while the leader hangs":   {polling(s, s, clientv3.OpGet("/shop/a")), hang, passed, ""},
		"passes a poll of key names while the leader hangs": {polling(s, s, get(clientv3.WithKeysOnly())), hang, passed, ""},
		"passes a poll with a limit while the leader hangs": {polling(s, s, get(clientv3.WithLimit(2))), hang, passed, ""},
		"passes a poll in a transaction while the leader hangs": {
			polling(s, s, clientv3.OpTxn(nil, []clientv3.Op{get()}, nil)), hang, passed, "",
		},
		"passes 50 polls a second when the leader is killed":   {polling(s/50, s, get()), kill, passed, ""},
		"fails a client that stops polling at its first error": {givesUp, hang, failed, "freshness"},

		"passes a client that registers again after losing its lease":        {registering(9), revoke, passed, ""},
		"fails a client that does not register again after losing its lease": {registering(1), revoke, failed, "own key /nodes/"},
		"passes a client that registers again and also watches its own key": {
			concurrently(registering(9), watching("", long)), revoke, passed, "",
		},

		"fails a client whose transaction has more operations than etcd allows": {
			concurrently(watch, polling(s, s, clientv3.OpTxn(nil, slices.Repeat([]clientv3.Op{get()}, 129), nil))), kill, failed,
			"while nothing was wrong: too many operations",
		},
		"fails a client whose put is larger than etcd allows": {
			concurrently(watch, polling(2*s, s, clientv3.OpPut("/big", strings.Repeat("x", 1600<<10)))), kill, failed,
			"too large",
		},

		"does not judge a client that reads only once": {
			once, kill, unjudged, "it has read /shop/*, but neither watches nor polls it",
		},
		"does not judge a client that polls only the newest key": {
			polling(s, s, get(clientv3.WithLastRev()...)), kill, unjudged, "selections are ignored",
		},
		"does not judge a client that watches a prefix without keys": {
			watching("/none/", long), kill, unjudged, "it reads /none/*, but its keys are /other/a",
		},
		"does not judge a client that polls a missing key": {
			polling(s, s, clientv3.OpGet("/none")), kill, unjudged, "it reads /none, but its keys are /other/a",
		},
		"does not judge a client that only puts a key under an unrenewed lease": {
			unrenewed, kill, unjudged, "/nodes/1 under a lease that it does not renew",
		},
		"does not judge a client that returns an error at once": {
			func(context.Context, *clientv3.Client) error { return errors.New("oops") }, kill, unjudged, "oops",
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario := harness.Scenario{
				Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 3}},
				Body: func(w *harness.World) {
					alpha := w.Cluster("alpha")
					w.StartManager(harness.WatchOn(alpha.Leader()))
					w.Inject(test.fault(alpha.Leader())).RequireRecovery(alpha)
				},
			}
			timing := bound.Production().Brief()
			client := harness.NewClient("mine", test.code, harness.Keys(shopKeys))
			r := harness.Execute(t.Context(), virtual.New(t, 1), scenario, client, harness.Options{Timing: &timing})
			require.Equal(t, test.want, r.Outcome, r)
			require.Contains(t, r.String(), test.wantText)
		})
	}
}

func TestEarlyFaultDoesNotHidePolling(t *testing.T) {
	testutil.Long(t)
	client := harness.NewClient("busy", polling(time.Second/50, time.Second, clientv3.OpGet("/shop/a")), harness.Keys(shopKeys))
	r := execute(t, threeMembers, client, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.Inject(fault.Backup(alpha))
		w.StartManager()
		w.Inject(fault.MoveLeader(alpha.Followers()[0])).RequireRecovery(alpha)
		w.StartRival()
	})
	require.Equal(t, record.Passed, r.Outcome, r)
}
