package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// writeElsewhere writes outside the watched prefixes, ten times a second.
func writeElsewhere(alpha *testcluster.Fake, d time.Duration) {
	const interval = 100 * time.Millisecond
	for range d / interval {
		alpha.Put("/elsewhere", "x")
		time.Sleep(interval)
	}
}

// The connection breaks within the grace after the comparison, which is 30 s after the start.
func TestRefutedProgressIsNotResumedFrom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		time.Sleep(10 * time.Second)

		withholdAndCut(alpha, 20*time.Second+100*time.Millisecond)
		time.Sleep(time.Second)
		require.Equal(t, "new", m.view().Services[servicePrefix+"1"].Value)
	})
}

func TestComparisonFindsWriteThatMoveSkipped(t *testing.T) {
	for name, next := range map[string]string{"quiet": "/elsewhere", "later event": servicePrefix + "2"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := manyKeys(t)
				m := start(t, fakeConfig(alpha, guard.Options{}))
				time.Sleep(10 * time.Second)

				withholdAndCut(alpha, 5*time.Second)
				writeElsewhere(alpha, 5*time.Second)
				require.NotEqual(t, "new", m.view().Services[servicePrefix+"1"].Value, "the stated limit")

				alpha.Put(next, "later")
				writeElsewhere(alpha, 13*time.Second) // until the next comparison
				require.Equal(t, "new", m.view().Services[servicePrefix+"1"].Value)
			})
		})
	}
}

func TestOneEarlyProgressResponseSkipsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := manyKeys(t)
		m := start(t, fakeConfig(alpha, guard.Options{}))
		writeElsewhere(alpha, 10*time.Second+500*time.Millisecond)

		withholdAndCut(alpha, time.Second)
		time.Sleep(time.Second)
		require.Equal(t, "new", m.view().Services[servicePrefix+"1"].Value)
	})
}

// withholdAndCut makes the first member withhold a write while it reports progress, and then cuts all connections.
func withholdAndCut(alpha *testcluster.Fake, d time.Duration) {
	alpha.Members[0].Withhold.Store(true)
	alpha.Put(servicePrefix+"1", "new")
	writeElsewhere(alpha, d)
	alpha.Members[0].Withhold.Store(false)
	alpha.Cut()
}
