package attend_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Each test in this file covers one special case in how attend judges a session. Without that special case, the test's verdict would be
// wrong.

func runOneMinute(w *harness.World) {
	w.StartManager()
	w.Sleep(time.Minute)
}

// When an operator deletes a program's own key, the record shows no fault. The program must still get time to write the key again.
func TestProgramGetsTimeToRewriteDeletedKey(t *testing.T) {
	const key = "/election/one"
	s := runSession(t, func(ctx context.Context, target harness.Target, report func(map[string]any)) {
		client, _ := clientv3.New(target.Config())
		defer client.Close()
		time.AfterFunc(41*time.Second, func() { _, _ = client.Delete(ctx, key) })
		runstate.Poll(ctx, 4*time.Second, func() {
			_, _ = client.Put(ctx, key, "me")
			report(map[string]any{"keeps": []string{key}, "owns": []string{"leader"}})
		})
	}, withLock, runOneMinute)
	require.NoError(t, s.err)
	require.Empty(t, s.failed(), "%v", s.results)
}

func TestStandbyKeyDoesNotBackClaim(t *testing.T) {
	s := runSession(t, func(ctx context.Context, target harness.Target, report func(map[string]any)) {
		standby, _ := clientv3.New(target.Config())
		defer standby.Close()
		owner(false)(ctx, target, func(view map[string]any) {
			_, _ = standby.Put(ctx, "/election/two", "next")
			report(view)
		})
	}, withLock, runOneMinute)
	require.Equal(t, []string{"one owner"}, s.failed())
}

func TestProgramMayNoticeRestoreLate(t *testing.T) {
	testutil.SkipIfShort(t)
	slow := func(ctx context.Context, target harness.Target, report func(map[string]any)) {
		client, _ := clientv3.New(target.Config())
		defer client.Close()
		var revision int64
		runstate.Poll(ctx, time.Second, func() {
			read, err := client.Get(ctx, counters.Prefix, clientv3.WithPrefix())
			if err != nil {
				return
			}
			if read.Header.Revision < revision {
				<-time.After(8 * time.Second)
			}
			revision = read.Header.Revision
			keys := map[string]string{}
			for _, kv := range read.Kvs {
				keys[string(kv.Key)] = string(kv.Value)
			}
			report(map[string]any{"keys": keys, "revision": revision})
		})
	}
	s := runSession(t, slow, nil, func(w *harness.World) {
		alpha := w.Cluster("alpha")
		w.StartManager()
		w.Inject(fault.Backup(alpha))
		w.Sleep(time.Minute)
		w.Inject(fault.Restore(alpha))
		w.Sleep(time.Minute)
	})
	require.NoError(t, s.err)
	require.Empty(t, s.failed(), "%v", s.results)
	require.Equal(t, record.Passed, s.results[0].Outcome, s.results[0].String())
	require.Len(t, s.results[0].Record.Restores, 1, s.reports)
}

func TestShortHangDoesNotTestFailover(t *testing.T) {
	testutil.SkipIfShort(t)
	summary := func(program func(context.Context, harness.Target, func(map[string]any))) string {
		s := runSession(t, program, nil, func(w *harness.World) {
			leader := w.Cluster("alpha").Leader()
			w.StartManager(harness.WatchOn(leader))
			w.Sleep(10 * time.Second)
			hang := w.Inject(fault.HangDisk(leader))
			w.Sleep(10 * time.Second)
			hang.Heal()
			w.Sleep(20 * time.Second)
		})
		require.Equal(t, record.Passed, s.results[0].Outcome, s.results[0].String())

		text, _ := rank.FaultSummary(rank.Run{Outcome: record.Passed, Verdicts: s.results[0].Verdicts})
		return text
	}

	require.Regexp(t, `Not tested: failover, since .* before the failover bound of .*; keep the fault for \d+s\.$`,
		summary(watchingProgram))
	require.NotContains(t, summary(pollingProgram), "Not tested")
}
