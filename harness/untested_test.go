package harness_test

import (
	"context"
	"errors"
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
