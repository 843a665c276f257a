package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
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

// A member withholds a write but keeps reporting progress. The comparison of all keys at 30 s finds the missing write, and the connection
// breaks 100 ms later. The watch must not resume at the false progress revision, which would skip the write.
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
	for name, next := range map[string]string{
		"finds the skipped write if the watch gets no further event": "/elsewhere",
		"finds the skipped write if the watch gets a later event":    servicePrefix + "2",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha := manyKeys(t)
				m := start(t, fakeConfig(alpha, guard.Options{}))
				time.Sleep(10 * time.Second)

				withholdAndCut(alpha, 5*time.Second)
				writeElsewhere(alpha, 5*time.Second)
				require.NotEqual(t, "new", m.view().Services[servicePrefix+"1"].Value, "the stated limit")

				alpha.Put(next, "later")
				// Keep writing until the client's next comparison of all keys, about 30 s after the start.
				writeElsewhere(alpha, 13*time.Second)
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

// withholdAndCut makes the first member withhold the event of a write, and keep reporting progress for d. It then cuts all connections.
func withholdAndCut(alpha *testcluster.Fake, d time.Duration) {
	alpha.Members[0].Withhold.Store(true)
	alpha.Put(servicePrefix+"1", "new")
	writeElsewhere(alpha, d)
	alpha.Members[0].Withhold.Store(false)
	alpha.Cut()
}
