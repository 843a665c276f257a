package scenarios_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// together returns code that runs its parts side by side, and ends them all if one returns an error.
func together(parts ...runFunc) runFunc {
	return func(ctx context.Context, client *clientv3.Client) error {
		group, ctx := errgroup.WithContext(ctx)
		for _, part := range parts {
			group.Go(func() error { return part(ctx, client) })
		}
		return group.Wait()
	}
}

// every returns code that calls step after each interval, until step returns an error.
func every(interval time.Duration, step runFunc) runFunc {
	return func(ctx context.Context, client *clientv3.Client) error {
		for pause(ctx, interval); ctx.Err() == nil; pause(ctx, interval) {
			if err := step(ctx, client); err != nil {
				return err
			}
		}
		return nil
	}
}

// watchUntilError returns code that reads a key and watches it once.
func watchUntilError(key string, options ...clientv3.OpOption) runFunc {
	return func(ctx context.Context, client *clientv3.Client) error {
		ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
		defer cancel()
		if list, err := client.Get(ctx, key, options...); err == nil {
			for range client.Watch(ctx, key, append(options, clientv3.WithRev(list.Header.Revision+1))...) {
			}
		}
		return nil
	}
}

// keepsKey returns code that keeps a key under a lease. name gets the number of the lease.
func keepsKey(ttl int64, name func(n int) string) runFunc {
	return func(ctx context.Context, client *clientv3.Client) error {
		for n := 1; ctx.Err() == nil; n++ {
			lease, err := client.Grant(ctx, ttl)
			if err == nil {
				_, err = client.Put(ctx, name(n), "", clientv3.WithLease(lease.ID))
			}
			for err == nil {
				pause(ctx, time.Duration(ttl)*time.Second/3)
				_, err = client.KeepAliveOnce(ctx, lease.ID)
			}
			pause(ctx, time.Second)
		}
		return nil
	}
}

func TestTrialsJudgeSlowAndOverlappingWork(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.Parallel(t)

	named := func(key string) func(int) string { return func(int) string { return key } }
	heartbeat := func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.Put(ctx, "/heartbeat", "")
		return err
	}
	silently := func(code runFunc) runFunc {
		return func(ctx context.Context, client *clientv3.Client) error {
			_ = code(ctx, client)
			return nil
		}
	}
	// slowWatcher outlasts a healthy run with its pause after an error.
	slowWatcher := func(ctx context.Context, client *clientv3.Client) error {
		for ; ctx.Err() == nil; pause(ctx, 25*time.Second) {
			_ = watchUntilError("/config/", clientv3.WithPrefix())(ctx, client)
		}
		return nil
	}
	leakingWatcher := func(ctx context.Context, client *clientv3.Client) error {
		_ = watchUntilError("/config/", clientv3.WithPrefix())(ctx, client)
		for range 5 {
			client.Watch(ctx, "/config/", clientv3.WithPrefix())
		}
		return nil
	}
	lateWatcher := func(delay time.Duration) runFunc {
		return func(ctx context.Context, client *clientv3.Client) error {
			pause(ctx, delay)
			return plainWatcher("/config/limit")(ctx, client)
		}
	}
	readsOnceLater := func(ctx context.Context, client *clientv3.Client) error {
		pause(ctx, 2*time.Second)
		_, _ = client.Get(ctx, "/config/", clientv3.WithPrefix())
		return nil
	}
	beatsAtOnce := func(ctx context.Context, client *clientv3.Client) error {
		for heartbeat(ctx, client) == nil {
			pause(ctx, 15*time.Second)
		}
		return nil
	}
	// checkpointer never learns the revision of a write whose response it has lost.
	checkpointer := func(ctx context.Context, client *clientv3.Client) error {
		var revision int64
		return every(time.Second, func(ctx context.Context, client *clientv3.Client) error {
			isUnchanged := clientv3.Compare(clientv3.ModRevision("/checkpoint"), "=", revision)
			if r, err := client.Txn(ctx).If(isUnchanged).Then(clientv3.OpPut("/checkpoint", "")).Commit(); err == nil && r.Succeeded {
				revision = r.Header.Revision
			}
			return nil
		})(ctx, client)
	}
	streamsThenWatchesFromNow := func(ctx context.Context, client *clientv3.Client) error {
		parts, err := client.GetStream(ctx, "/config/", clientv3.WithPrefix())
		if err != nil {
			return err
		}
		for range parts {
		}
		for range client.Watch(ctx, "/config/", clientv3.WithPrefix()) {
		}
		return nil
	}

	const (
		compaction = "trial running; CompactWatch(alpha, 1, Watch:/config/*)"
		refusal    = "trial startup; RefuseRequest(alpha, 1, Put)"
	)
	watcher := plainWatcher("/config/")
	for name, c := range map[string]struct {
		trial string
		code  runFunc
		want  string // a part of the failure's evidence, or "" for a pass
	}{
		"a long lease that is first renewed during the trial passes": {
			compaction, together(slowWatcher, keepsKey(9, named("/live")), keepsKey(60, named("/member"))), "",
		},
		"a watch that opens during the trial passes": {compaction, together(slowWatcher, lateWatcher(22*time.Second)), ""},
		"a leak beside a late watch fails":           {compaction, together(leakingWatcher, lateWatcher(22*time.Second)), "open watches"},
		"a leak beside a very late watch fails":      {compaction, together(leakingWatcher, lateWatcher(time.Minute)), "open watches"},
		"a key that counts its sessions passes": {
			"trial running; LoseLease(alpha)", keepsKey(9, func(n int) string { return fmt.Sprint("/session-", n) }), "",
		},
		"a comparison that never holds again fails": {
			"trial running; LoseResponse(alpha, 1, CompareAndPut)", together(watcher, checkpointer),
			"no further successful CompareAndPut of /checkpoint",
		},
		"a dead watch within a live one fails": {
			"trial running; CompactWatch(alpha, 1, Watch:/config/limit)",
			together(watcher, readsOnceLater, watchUntilError("/config/limit")), "had no watch of /config/limit",
		},
		"an exit long after the start fails": {refusal, together(watcher, every(15*time.Second, heartbeat)), "had no watch"},
		"a slow heartbeat that stops fails": {
			refusal, together(watcher, silently(every(15*time.Second, heartbeat))), "no further Put of /heartbeat",
		},
		"a slow heartbeat that stops at the start fails": {refusal, together(watcher, beatsAtOnce), "no further Put of /heartbeat"},
		"a slow heartbeat that goes on passes":           {refusal, together(watcher, every(15*time.Second, silently(heartbeat))), ""},
		"a gap after GetStream fails": {
			"trial startup; ChangeAfterRead(alpha, 1, RangeStream:/config/*)", streamsThenWatchesFromNow, "had not received that change",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if testutil.Delegated(t) {
				return
			}
			r := runTrial(t, c.trial, initAdapter(c.code))
			if c.want == "" {
				require.Equal(t, record.Passed, r.Outcome, r)
				return
			}
			require.Equal(t, record.Failed, r.Outcome, r)
			require.Contains(t, r.Failed()[0].Evidence, c.want)
		})
	}
}

func TestGoroutineMayEndWithinTheRequestTimeoutAfterClose(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	for lingers, want := range map[time.Duration]record.Outcome{5 * time.Second: record.Passed, 7 * time.Second: record.Failed} {
		client := initAdapter(func(ctx context.Context, client *clientv3.Client) error {
			defer func() { go time.Sleep(lingers) }()
			return plainWatcher("/config/")(ctx, client)
		})
		client.Timing = func(timing harness.ManagerTiming) harness.ManagerTiming {
			timing.RequestTimeout = 5 * time.Second
			return timing
		}
		r := execute(t, scenarioByName(t, "leader-moved"), client)
		require.Equal(t, want, r.Outcome, r)
	}
}
