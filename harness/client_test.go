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
	"github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

type clientCode = func(context.Context, *clientv3.Client) error

var shopKeys = map[string]string{"/shop/a": "1", "/shop/b": "2", "/shop/c": "3", "/other/a": "4"}

// watching watches a prefix for a while. It panics if the load changes a value.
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
		run.Poll(ctx, every, func() {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			_, _ = c.Do(ctx, op)
		})
		return nil
	}
}

// registering keeps a key that is named after its lease, for a number of leases.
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
		return run.PollUntil(ctx, s, func() bool { ctx, cancel := context.WithTimeout(ctx, s); defer cancel(); return once(ctx, c) != nil })
	}
	const passed, failed, unjudged = record.Passed, record.Failed, record.NotJudged
	for name, test := range map[string]struct {
		code     clientCode
		fault    func(harness.Referrer) fault.Fault
		want     record.Outcome
		wantText string
	}{
		"a watch on a hung leader": {watch, hang, failed, "of /shop/c, committed at"},
		"a watch that resumes":     {watch, kill, passed, ""},
		"a watch of everything":    {watching("", long), hang, failed, "freshness"},
		"a fresh range hides none": {concurrently(watching("/other/", long), polling(s, s, get())), hang, failed, "of /other/a"},
		"nor does a count":         {concurrently(watch, polling(s, s, get(clientv3.WithCountOnly()))), hang, failed, "freshness"},
		"nor does a first page":    {concurrently(watch, polling(s, s, get(clientv3.WithLimit(1)))), hang, failed, "of /shop/c"},
		"one watch is closed":      {concurrently(watch, watching("/other/", 3*s)), kill, passed, ""},
		"its only watch is closed": {watching("/shop/", 3*s), hang, unjudged, "had stopped following /shop/*"},

		"a poll":                {polling(s, s, get()), hang, passed, ""},
		"a slow poll":           {polling(8*s, s, get()), kill, passed, ""},
		"a poll of one key":     {polling(s, s, clientv3.OpGet("/shop/a")), hang, passed, ""},
		"a poll of keys":        {polling(s, s, get(clientv3.WithKeysOnly())), hang, passed, ""},
		"a poll with a limit":   {polling(s, s, get(clientv3.WithLimit(2))), hang, passed, ""},
		"a poll in a txn":       {polling(s, s, clientv3.OpTxn(nil, []clientv3.Op{get()}, nil)), hang, passed, ""},
		"a busy service":        {polling(s/50, s, get()), kill, passed, ""},
		"a poller that gave up": {givesUp, hang, failed, "freshness"},

		"a registration is made again": {registering(9), revoke, passed, ""},
		"a registration stays lost":    {registering(1), revoke, failed, "own key /nodes/"},
		"its lease is left alone":      {concurrently(registering(9), watching("", long)), revoke, passed, ""},

		"too many operations": {
			concurrently(watch, polling(s, s, clientv3.OpTxn(nil, slices.Repeat([]clientv3.Op{get()}, 129), nil))), kill, failed,
			"while nothing was wrong: too many operations",
		},
		"too large": {
			concurrently(watch, polling(2*s, s, clientv3.OpPut("/big", strings.Repeat("x", 1600<<10)))), kill, failed,
			"too large",
		},

		"it reads once":         {once, kill, unjudged, "it has read /shop/*, but neither watches nor polls it"},
		"it reads the last key": {polling(s, s, get(clientv3.WithLastRev()...)), kill, unjudged, "selections are ignored"},
		"there are no keys":     {watching("/none/", long), kill, unjudged, "it reads /none/*, but its keys are /other/a"},
		"its key is missing":    {polling(s, s, clientv3.OpGet("/none")), kill, unjudged, "it reads /none, but its keys are /other/a"},
		"it does not renew":     {unrenewed, kill, unjudged, "/nodes/1 under a lease that it does not renew"},
		"it fails":              {func(context.Context, *clientv3.Client) error { return errors.New("oops") }, kill, unjudged, "oops"},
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
