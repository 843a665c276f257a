package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestProbeWorksWithLongIdleTimeout(t *testing.T) {
	testutil.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		m := start(t, fakeConfig(alpha, brPreset()))
		time.Sleep(longTime())
		require.NoError(t, m.view().Err)
		for _, member := range alpha.Members {
			member.DropProgress.Store(true)
		}
		time.Sleep(91 * time.Second)
		var idle *guard.IdleTimeoutError
		require.ErrorAs(t, m.view().Err, &idle)
		require.Equal(t, 90*time.Second, idle.IdleTimeout())

		for _, member := range alpha.Members {
			member.DropProgress.Store(false)
		}
		time.Sleep(10 * time.Second)
		for _, member := range alpha.Members {
			if m.view().Endpoint == "http://"+member.Name {
				member.Stall()
			}
		}
		alpha.Put(checkpointKey, encode(1))
		time.Sleep(2 * time.Second)
		require.Equal(t, uint64(1), m.view().Checkpoints["backup"])
	})
}

func TestRequestTimeoutEscalates(t *testing.T) {
	for _, c := range []struct {
		name string
		cfg  guard.Options
		want []time.Duration
	}{
		{
			"the timeout grows from 5 s to 15 s with the options of TiDB's backup tool",
			brPreset(),
			[]time.Duration{5 * time.Second, 10 * time.Second, 15 * time.Second, 15 * time.Second},
		},
		{
			"the timeout stays at 2 s with the default options",
			guard.Options{},
			[]time.Duration{2 * time.Second, 2 * time.Second, 2 * time.Second},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := testcluster.StartFake(t, 1)
				alpha.Members[0].Hang.Store(true)
				requireFailures(t, alpha, c.cfg, "read snapshot", c.want)
			})
		})
	}
}

// requireFailures starts a client with two watches on a cluster that hangs. It requires that each watch fails once for each element of
// after, that each failed attempt took that long, and that the operation that failed was always op.
func requireFailures(t *testing.T, c *testcluster.Fake, o guard.Options, op string, after []time.Duration) *testClient {
	t.Helper()
	core, logs := observer.New(zap.WarnLevel)
	cfg := fakeConfig(c, o)
	cfg.Logger = zap.New(core)
	m := start(t, cfg)
	// The extra second covers all backoff pauses between the attempts, and is too short for one more attempt to time out.
	time.Sleep(time.Second)
	for _, d := range after {
		time.Sleep(d)
	}
	for _, prefix := range []string{servicePrefix, checkpointPrefix} {
		var took []time.Duration
		for _, left := range logs.FilterMessage("watch left its member").FilterField(zap.String("key", prefix)).All() {
			require.Contains(t, left.ContextMap()["error"], op)
			took = append(took, left.ContextMap()["elapsed"].(time.Duration))
		}
		require.Equal(t, after, took, prefix)
	}
	return m
}

func TestCreateTimeoutEscalates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 1)
		alpha.Members[0].HangCreate.Store(true)
		m := requireFailures(t, alpha, brPreset(), "create watch",
			[]time.Duration{5 * time.Second, 10 * time.Second, 15 * time.Second, 15 * time.Second})
		alpha.Members[0].HangCreate.Store(false)
		time.Sleep(20 * time.Second)
		require.True(t, m.view().Healthy)
	})
}

func TestProgressRequestedEveryInterval(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, c := range []struct {
		cfg  guard.Options
		want time.Duration
	}{
		{guard.Options{}, 3 * time.Second},
		{guard.Options{ProgressInterval: time.Second}, time.Second},
		{brPreset(), 30 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			alpha := testcluster.StartFake(t, 1)
			start(t, fakeConfig(alpha, c.cfg))
			time.Sleep(longTime() + time.Second/2)
			require.Equal(t, 2*int64(longTime()/c.want), alpha.Members[0].ProgressRequests.Load(), "each of two watches, every %v", c.want)
		})
	}
}
