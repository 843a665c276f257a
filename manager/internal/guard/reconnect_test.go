package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestRestoredConnectionEndsPause(t *testing.T) {
	// longestDial is the longest time that gRPC's own backoff delays a new connection.
	const longestDial = 2 * time.Second
	fewKeys := func(t *testing.T) *testcluster.Fake { return testcluster.StartFake(t, 3) }

	for name, c := range map[string]struct {
		start   func(*testing.T) *testcluster.Fake
		outage  time.Duration
		isWoken bool
	}{
		"a watch of many keys that can resume ends its backoff when the connection returns":      {manyKeys, 20 * time.Second, true},
		"a watch of few keys that must reread them ends its backoff when the connection returns": {fewKeys, time.Minute, true},
		"a watch of many keys that must reread them waits out its backoff":                       {manyKeys, time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := c.start(t)
				m := start(t, fakeConfig(alpha, guard.Options{BackoffBase: 2 * time.Minute, BackoffCap: 2 * time.Minute}))
				time.Sleep(time.Second)

				resume := alpha.Stop()
				time.Sleep(c.outage)
				resume()
				time.Sleep(longestDial)
				require.Equal(t, c.isWoken, m.services.Status().Endpoint != "")

				time.Sleep(2 * time.Minute)
				require.True(t, m.view().Healthy)
			})
		})
	}
}
