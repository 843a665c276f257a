package goroutine

import (
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestCensusNoticesANewGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wait := func() { <-t.Context().Done() }
		go wait()
		synctest.Wait()
		before := TakeCensus()
		require.False(t, TakeCensus().Exceeds(before))

		go wait()
		synctest.Wait()
		require.True(t, TakeCensus().Exceeds(before))
	})
}

func TestCountsTellBusyFromBlocked(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		require.True(t, othersAreBlocked())

		go func() {
			for t.Context().Err() == nil {
				runtime.Gosched()
			}
		}()
		require.False(t, othersAreBlocked())
	})
}
