package goroutine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// lapsUntilPause calls the pacer once per lap (iteration) of a loop, as the patched Go runtime would. It returns the lap in which the pacer
// first pauses the loop, or zero if the pacer never does.
func lapsUntilPause(p *Pacer, onLap func(laps int)) int {
	began := time.Now()
	for laps := 1; laps <= 10*lapsPerLook; laps++ {
		onLap(laps)
		p.OnLap(1, laps)
		if time.Since(began) > 0 {
			return laps
		}
	}
	return 0
}

func TestOnlyFirstLoopNeedsTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan string, 3)
		newPacer := func(earlier []string) *Pacer {
			return &Pacer{Earlier: earlier, OnLoop: func(function string, _ error) { reports <- function }}
		}

		first := newPacer(nil)
		require.Zero(t, lapsUntilPause(first, func(int) {}))
		require.Empty(t, first.NewLines())

		reachLimit := func(laps int) {
			if s, ok := first.streaks.Load(uint64(1)); ok && laps == 5*lapsPerLook {
				s.(*streak).began -= streakLimit
			}
		}
		require.Equal(t, 5*lapsPerLook, lapsUntilPause(first, reachLimit))

		later := newPacer(first.NewLines())
		require.Equal(t, 2*lapsPerLook, lapsUntilPause(later, func(int) {}))
		require.Empty(t, later.NewLines())
		require.Len(t, reports, 2)
		require.Equal(t, "goroutine.lapsUntilPause", <-reports)
	})
}
