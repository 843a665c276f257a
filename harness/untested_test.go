package harness_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// leasing returns a client that puts a key under a lease with the given TTL in seconds. The client never renews the lease, and revokes it
// when the run ends.
func leasing(ttl int64) clientCode {
	return func(ctx context.Context, c *clientv3.Client) error {
		lease, err := c.Grant(ctx, ttl)
		if err != nil {
			return err
		}
		defer c.Revoke(context.WithoutCancel(ctx), lease.ID)
		_, err = c.Put(ctx, "/subnets/1", "", clientv3.WithLease(lease.ID))
		<-ctx.Done()
		return err
	}
}

func repeating(code clientCode) clientCode {
	return func(ctx context.Context, c *clientv3.Client) (err error) {
		for ctx.Err() == nil && err == nil {
			err = code(ctx, c)
		}
		return err
	}
}

func TestWatchWithoutUpdatesIsNotJudged(t *testing.T) {
	for name, code := range map[string]clientCode{
		"one watch":                   watching("/peers/", time.Hour),
		"a repeatedly reopened watch": repeating(watching("/peers/", 3*time.Second)),
	} {
		t.Run(name, func(t *testing.T) {
			client := harness.NewClient("mine", concurrently(watching("/shop/", time.Hour), code), harness.Keys(shopKeys))
			r := execute(t, oneMember, client, func(w *harness.World) { w.StartManager() })
			require.Equal(t, record.NotJudged, r.Outcome, r)
			require.Contains(t, r.Cause, "its watch of /peers/* got no update; add a key without a lease there, such as /peers/example")
			require.Contains(t, r.Cause, "with harness.Keys")
			require.Equal(t, 1, strings.Count(r.String(), "got no update"), r)
		})
	}
}

func TestWatchOfAKeyThatTheClientWritesNeedsNoUpdate(t *testing.T) {
	client := harness.NewClient("mine", func(ctx context.Context, c *clientv3.Client) error {
		if _, err := c.Put(ctx, "/me", ""); err != nil {
			return err
		}
		c.Watch(ctx, "/me")
		return watching("/shop/", time.Hour)(ctx, c)
	}, harness.Keys(shopKeys))
	r := execute(t, oneMember, client, func(w *harness.World) { w.StartManager() })
	require.Equal(t, record.Passed, r.Outcome, r)
	require.NotContains(t, r.String(), "got no update")
}

func TestLimitedReadOfAWatchedRangeNeedsNoUpdate(t *testing.T) {
	client := harness.NewClient("mine", func(ctx context.Context, c *clientv3.Client) error {
		// This key sorts first, so the read never returns a key that gets updates.
		if _, err := c.Put(ctx, "/shop/!", ""); err != nil {
			return err
		}
		firstKey := clientv3.OpGet("/shop/", clientv3.WithPrefix(), clientv3.WithLimit(1))
		return concurrently(watching("/shop/", time.Hour), polling(time.Second, time.Second, firstKey))(ctx, c)
	}, harness.Keys(shopKeys))
	r := execute(t, oneMember, client, func(w *harness.World) { w.StartManager() })
	require.Equal(t, record.Passed, r.Outcome, r)
	require.NotContains(t, r.String(), "got no update")
}

func TestPassNamesUntestedParts(t *testing.T) {
	for name, test := range map[string]struct {
		code clientCode
		want string // the text after "not tested: ", or "" if the result must have no such note
	}{
		"names a poll of a key that does not exist": {
			polling(time.Second, time.Second, clientv3.OpGet("/flag")), "its poll of /flag got no update",
		},
		"names a lease that was never renewed":                   {leasing(200), "it has not renewed the lease of /subnets/1"},
		"does not name a short watch that the client has closed": {watching("/task/", time.Second), ""},
		"does not name a watch that got updates":                 {watching("/other/", time.Hour), ""},
	} {
		t.Run(name, func(t *testing.T) {
			client := harness.NewClient("mine", concurrently(watching("/shop/", time.Hour), test.code), harness.Keys(shopKeys))
			r := execute(t, []harness.Spec{{Name: "alpha", Members: 1}}, client, func(w *harness.World) { w.StartManager() })
			require.Equal(t, record.Passed, r.Outcome, r)
			if test.want == "" {
				require.NotContains(t, r.String(), "not tested")
			} else {
				require.Contains(t, r.String(), "not tested: "+test.want)
				require.NotContains(t, r.String(), " --", "Go code has no flags")
			}
		})
	}
}

func TestLongLeaseIsReportedBeforeItsFirstRenewal(t *testing.T) {
	client := harness.NewClient("mine", concurrently(watching("/shop/", time.Hour), leasing(24*60*60)), harness.Keys(shopKeys))
	r := execute(t, []harness.Spec{{Name: "alpha", Members: 1}}, client, func(w *harness.World) { w.StartManager() })
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Contains(t, r.Record.Transcript(record.TranscriptOptions{}), "the lease of /subnets/1 in alpha lives for 24h0m0s")
	require.Less(t, r.Record.ManagerReady, 15*time.Second, "the run has waited for a renewal")
}

func TestSkipAdvisesNoFlagForGoCode(t *testing.T) {
	renewing := func(ctx context.Context, c *clientv3.Client) error {
		lease, err := c.Grant(ctx, 10)
		if err != nil {
			return err
		}
		_, errPut := c.Put(ctx, "/me", "", clientv3.WithLease(lease.ID))
		_, errRenew := c.KeepAlive(ctx, lease.ID)
		<-ctx.Done()
		_, errRevoke := c.Revoke(context.WithoutCancel(ctx), lease.ID)
		return errors.Join(errPut, errRenew, errRevoke)
	}
	starts := func(w *harness.World) { w.StartManager() }
	deletes := func(w *harness.World) {
		w.StartManager()
		w.Cluster("alpha").DeleteKeys()
	}

	for reason, s := range map[string]harness.Scenario{
		"copies the keys that the client is given": {Body: starts, KeysPerPrefix: 10},
		"deletes a key whose value":                {Body: deletes},
	} {
		s.Name = "a-test"
		s.Clusters = oneMember
		client := harness.NewClient("mine", renewing, harness.Keys(nil))
		r := harness.Execute(t.Context(), virtual.New(t, 1), s, client, harness.Options{Seed: 1})
		require.Contains(t, r.Cause, reason)
		assert.NotContains(t, r.Cause, " --")
	}
}

func TestWatchThatOpensAfterTheFirstFaultNeedsAnUpdate(t *testing.T) {
	late := func(ctx context.Context, c *clientv3.Client) error {
		time.Sleep(15 * time.Second)
		return watching("/peers/", time.Hour)(ctx, c)
	}
	client := harness.NewClient("mine", concurrently(watching("/shop/", time.Hour), late), harness.Keys(shopKeys))
	r := execute(t, oneMember, client, func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.Compact(w.Cluster("alpha")))
		w.Sleep(30 * time.Second)
	})
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.Contains(t, r.Cause, "its watch of /peers/* got no update")
}

func TestKnownLineAcceptsOnlyItsIdleWatch(t *testing.T) {
	const both = "idle-watch: /stop/*\nidle-watch: /peers/*"
	leaking := func(context.Context, *clientv3.Client) error {
		go time.Sleep(time.Hour)
		return nil
	}
	for name, test := range map[string]struct {
		known string
		more  []clientCode
		want  record.Outcome
		text  string
	}{
		"no line":           {want: record.NotJudged, text: "“idle-watch: /peers/*”"},
		"one of two lines":  {known: "idle-watch: /peers/*", want: record.NotJudged, text: "its watch of /stop/* got no update"},
		"a wider range":     {known: "idle-watch: /*", want: record.NotJudged, text: "its watch of /peers/*, /stop/* got no update"},
		"another candidate": {known: "idle-watch: /peers/*\n[other] idle-watch: /stop/*", want: record.NotJudged, text: "/stop/*"},
		"both lines":        {known: both, want: record.Passed, text: "not tested: its watch of /peers/*, /stop/*, which is known"},
		"a failure":         {known: both, more: []clientCode{leaking}, want: record.Failed, text: "leaks"},
	} {
		t.Run(name, func(t *testing.T) {
			code := append(test.more, watching("/shop/", time.Hour), watching("/peers/", time.Hour), watching("/stop/", time.Hour))
			client := harness.NewClient("mine", concurrently(code...), harness.Keys(shopKeys))
			s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: startManager}
			r := harness.Execute(t.Context(), virtual.New(t, 1), s, client, harness.Options{Seed: 1, Known: test.known})
			require.Equal(t, test.want, r.Outcome, r)
			require.False(t, r.Known)
			require.Contains(t, r.String(), test.text)
		})
	}
}

func TestEachOfManyWatchesGetsUpdates(t *testing.T) {
	testutil.SkipIfShort(t)
	keys := map[string]string{}
	var watches []clientCode
	for i := range 200 { // more than one round of rewrites updates
		prefix := fmt.Sprintf("/tenants/%d/", i)
		keys[prefix+"limit"] = "17"
		watches = append(watches, watching(prefix, time.Hour))
	}
	r := execute(t, oneMember, harness.NewClient("mine", concurrently(watches...), harness.Keys(keys)), startManager)
	require.Equal(t, record.Passed, r.Outcome, r)
	require.NotContains(t, r.String(), "not tested")
}

func TestWatchOfDeletionsOnlyIsSkipped(t *testing.T) {
	read := func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Get(ctx, "/shop/", clientv3.WithPrefix())
		<-ctx.Done()
		return err
	}
	watchDeletions := func(ctx context.Context, c *clientv3.Client) error {
		for range c.Watch(ctx, "/shop/", clientv3.WithPrefix(), clientv3.WithFilterPut()) {
		}
		return nil
	}

	r := execute(t, oneMember, harness.NewClient("mine", concurrently(read, watchDeletions), harness.Keys(shopKeys)), startManager)
	require.Equal(t, record.Skipped, r.Outcome, r)
	require.False(t, r.Usage)
	require.Contains(t, r.Cause, "it watches only the deletions in /shop/*")

	both := concurrently(watching("/shop/", time.Hour), watchDeletions)
	r = execute(t, oneMember, harness.NewClient("mine", both, harness.Keys(shopKeys)), startManager)
	require.Equal(t, record.Passed, r.Outcome, r)
	require.Contains(t, r.String(), "not tested: its watch of the deletions in /shop/*")

	r = execute(t, oneMember, harness.NewClient("mine", read, harness.Keys(shopKeys)), startManager)
	require.True(t, r.Usage, r)
	require.Contains(t, r.Cause, "neither watches nor polls it")
}
