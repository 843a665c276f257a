package gobuild

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

func TestStreakCountsReceivesFromClosedChannels(t *testing.T) {
	const lap = 17
	inTrackedBubble(t, func(t *testing.T) {
		var laps int
		goroutine.WatchStreaks(func(_ uint64, n int) { laps = n })
		lapsOf := func(step func()) int {
			time.Sleep(time.Second)
			laps = 0
			for range 3 * lap {
				step()
			}
			return laps
		}
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		closed := ended.Done()
		open := make(chan int, 1)

		require.Equal(t, 3, lapsOf(func() { <-closed }))
		require.Equal(t, 3, lapsOf(func() { _ = ended.Err() }))
		require.Equal(t, 3, lapsOf(func() {
			select {
			case <-closed:
			default:
			}
		}))
		require.Equal(t, 3, lapsOf(func() {
			select {
			case <-closed:
			case <-open:
			}
		}))

		require.Zero(t, lapsOf(func() {
			<-closed
			time.Sleep(time.Nanosecond)
		}))
		require.Zero(t, lapsOf(func() {
			<-closed
			open <- 1
			select {
			case <-open:
			case <-t.Context().Done():
			}
		}))
	})
}
