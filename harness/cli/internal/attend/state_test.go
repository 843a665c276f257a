package attend_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/attend"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// frozenProgram is a polling program whose view does not change from one time after its start until another.
func frozenProgram(from, to time.Duration) func(context.Context, harness.Target, func(map[string]any)) {
	var last map[string]any
	return editedProgram(func(since time.Duration, view map[string]any) map[string]any {
		if since < from || since > to {
			last = view
		}
		return last
	})
}

// withQuietPrefix makes the session also watch a prefix under which nothing is written.
func withQuietPrefix(o *attend.Options) { o.ViewPrefixes = append(o.ViewPrefixes, "/quiet/") }

func TestRestoreKeepsEarlierFailure(t *testing.T) {
	testutil.SkipIfShort(t)
	s := runSession(t, frozenProgram(10*time.Second, 32*time.Second), withQuietPrefix, func(w *harness.World) {
		w.StartManager()
		w.Sleep(35 * time.Second)
		w.Inject(fault.Backup(w.Cluster("alpha")))
		w.Sleep(10 * time.Second)
		w.Inject(fault.Restore(w.Cluster("alpha")))
		w.Sleep(20 * time.Second)
	})
	require.NoError(t, s.err)
	require.Contains(t, strings.Join(s.reports, "\n"), "the cluster was restored")
	require.Equal(t, []string{"freshness"}, s.failed())
}

// After a member's restart, the watch of a quiet prefix resumes at a compacted revision, although it has missed nothing.
func TestCompactionOfQuietPrefixExcusesNothing(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, from := range map[string]time.Duration{"before the restart": 15 * time.Second, "after the restart": 40 * time.Second} {
		t.Run("a view that is stuck "+name+" fails", func(t *testing.T) {
			s := runSession(t, frozenProgram(from, from+22*time.Second), withQuietPrefix, func(w *harness.World) {
				alpha := w.Cluster("alpha")
				w.StartManager()
				w.Sleep(40 * time.Second)
				w.Inject(fault.Compact(alpha))
				w.Inject(fault.Restart(alpha.Followers()[0]))
				w.Sleep(30 * time.Second)
			})
			require.NoError(t, s.err)
			require.Equal(t, []string{"freshness"}, s.failed())
			require.NotContains(t, strings.Join(s.reports, "\n"), "compacted")
		})
	}
}

// The watches of all members are late, so a scan finds an update that they have not delivered yet. They deliver it within the limit.
func TestLateUpdateIsNotMissedByQuietPrefix(t *testing.T) {
	testutil.SkipIfShort(t)
	s := runSession(t, pollingProgram, withQuietPrefix, func(w *harness.World) {
		w.StartManager()
		for _, m := range w.Cluster("alpha").Members() {
			w.Inject(fault.DelayWatch(m, 2*time.Second))
		}
		w.Sleep(90 * time.Second)
	})
	require.NoError(t, s.err)
	require.NotContains(t, strings.Join(s.reports, "\n"), "no watch has delivered")
}

// The members answer reads but deliver no events, so the program shows values that the session never sees.
func TestUpdatesThatWatchesMissedAreNotHeldAgainstProgram(t *testing.T) {
	testutil.SkipIfShort(t)
	s := runSession(t, pollingProgram, withQuietPrefix, func(w *harness.World) {
		w.StartManager()
		w.Sleep(10 * time.Second)
		var delays []*harness.Injection
		for _, m := range w.Cluster("alpha").Members() {
			delays = append(delays, w.Inject(fault.DelayWatch(m, time.Hour)))
		}
		w.Sleep(70 * time.Second)
		for _, delay := range delays {
			delay.Heal()
		}
		w.Sleep(40 * time.Second)
	})
	require.NoError(t, s.err)
	require.Contains(t, strings.Join(s.reports, "\n"), "no watch has delivered")
	require.Empty(t, s.failed(), "%v", s.results)
}

// withSlowPages delays each request with which the session reads a page of keys.
func withSlowPages(o *attend.Options, delay func() time.Duration) {
	intercept := func(
		ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if read, ok := req.(*pb.RangeRequest); ok && read.Limit > 1 {
			select {
			case <-time.After(delay()):
			case <-ctx.Done():
			}
		}
		return invoke(ctx, method, req, reply, conn, opts...)
	}
	config, err := o.Config()
	config.DialOptions = append(slices.Clone(config.DialOptions), grpc.WithChainUnaryInterceptor(intercept))
	o.Config = func() (clientv3.Config, error) { return config, err }
}

func TestEachPageOfKeysHasItsOwnTimeout(t *testing.T) {
	testutil.SkipIfShort(t)
	slow := func(o *attend.Options) {
		withQuietPrefix(o)
		withSlowPages(o, func() time.Duration { return 7 * time.Second })
	}
	s := runSession(t, pollingProgram, slow, runOneMinute)
	require.NoError(t, s.err)
	require.Len(t, s.results, 1)
	require.Equal(t, record.Passed, s.results[0].Outcome, s.results[0].String())
}

func TestSessionEndsIfKeysNeverLoad(t *testing.T) {
	testutil.SkipIfShort(t)
	stuck := func(o *attend.Options) { withSlowPages(o, func() time.Duration { return time.Hour }) }
	s := runSession(t, pollingProgram, stuck, runOneMinute)
	require.ErrorContains(t, s.err, "could not read the keys under")
}

func TestSessionIsIncompleteIfKeysNeverReload(t *testing.T) {
	testutil.SkipIfShort(t)
	stuckLater := func(o *attend.Options) {
		began := time.Now()
		withSlowPages(o, func() time.Duration { return time.Since(began).Truncate(15 * time.Second) })
	}
	s := runSession(t, pollingProgram, stuckLater, func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.Backup(w.Cluster("alpha")))
		w.Sleep(20 * time.Second)
		w.Inject(fault.Restore(w.Cluster("alpha")))
		w.Sleep(40 * time.Second)
	})
	require.ErrorContains(t, s.err, "could not read the keys under")
	require.Empty(t, s.failed(), "%v", s.results)
}

// runSlowReload runs a session in which the cluster is restored after 70 s, and attend cannot read the keys again for two minutes. The
// program's view is frozen in the given period.
func runSlowReload(t *testing.T, frozenFrom, frozenTo time.Duration) record.Outcome {
	slowReload := func(o *attend.Options) {
		began := time.Now()
		withSlowPages(o, func() time.Duration {
			if elapsed := time.Since(began); elapsed > 15*time.Second && elapsed < 200*time.Second {
				return time.Hour
			}
			return 0
		})
	}
	s := runSession(t, frozenProgram(frozenFrom, frozenTo), slowReload, func(w *harness.World) {
		w.StartManager()
		w.Sleep(time.Minute)
		w.Inject(fault.Backup(w.Cluster("alpha")))
		w.Sleep(10 * time.Second)
		w.Inject(fault.Restore(w.Cluster("alpha")))
		w.Sleep(170 * time.Second)
	})
	require.NoError(t, s.err)
	return s.results[0].Outcome
}

func TestSlowReloadKeepsEarlierFailure(t *testing.T) {
	testutil.SkipIfShort(t)
	require.Equal(t, record.Failed, runSlowReload(t, 10*time.Second, 40*time.Second))
}

func TestSlowReloadLeavesSessionUnjudged(t *testing.T) {
	testutil.SkipIfShort(t)
	require.Equal(t, record.NotJudged, runSlowReload(t, 75*time.Second, 180*time.Second))
}
