package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestRestoredConnectionEndsPause(t *testing.T) {
	const longestDial = 2 * time.Second // gRPC's own backoff
	fewKeys := func(t *testing.T) *testcluster.Fake { return testcluster.StartFake(t, 3) }

	for name, c := range map[string]struct {
		start   func(*testing.T) *testcluster.Fake
		outage  time.Duration
		isWoken bool
	}{
		"large watch resumes": {manyKeys, 20 * time.Second, true},
		"small watch rereads": {fewKeys, time.Minute, true},
		"large watch rereads": {manyKeys, time.Minute, false},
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
