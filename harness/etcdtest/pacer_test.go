package etcdtest

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
	"github.com/stormwatch/stormwatch/harness/replay"
)

// lapsUntilPause calls the pacer as the patched runtime would in a loop. It returns zero if the loop gets no pause.
func lapsUntilPause(p *pacer, onLap func(laps int)) int {
	began := time.Now()
	for laps := 1; laps <= 10*lapsPerLook; laps++ {
		onLap(laps)
		p.onLap(1, laps)
		if time.Since(began) > 0 {
			return laps
		}
	}
	return 0
}

func TestOnlyFirstLoopNeedsTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan error, 3)
		newPacer := func(earlier []string) *pacer {
			return &pacer{earlier: earlier, hasExited: func(string) bool { return false }, report: func(err error) { reports <- err }}
		}

		first := newPacer(nil)
		require.Zero(t, lapsUntilPause(first, func(int) {}))
		require.Empty(t, first.newLines())

		reachLimit := func(laps int) {
			if s, ok := first.streaks.Load(uint64(1)); ok && laps == 5*lapsPerLook {
				s.(*streak).began -= streakLimit
			}
		}
		require.Equal(t, 5*lapsPerLook, lapsUntilPause(first, reachLimit))

		later := newPacer(first.newLines())
		require.Equal(t, 2*lapsPerLook, lapsUntilPause(later, func(int) {}))
		require.Empty(t, later.newLines())
		require.Len(t, reports, 2)
	})
}

func TestBusyLoopOfPromisePointsToStormwatchTest(t *testing.T) {
	for _, killed := range []bool{false, true} {
		r := runner{promise: new(search.Promise)}
		var o search.Outcome
		r.noteAbandoned(t, nil, &spin{killed: killed}, &o)

		hasAdvice := strings.Contains(o.Chaos.Problem.Text+o.Reason, "use stormwatch test in place of go test")
		require.Equal(t, !replay.Built(), hasAdvice)
	}
}
