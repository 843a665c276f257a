package goroutine

import (
	"runtime"
	"sync"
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

func TestIsOnlyCalledFrom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const function = "sync.(*WaitGroup).Wait"
		var group sync.WaitGroup
		group.Add(1)
		defer group.Done()
		require.True(t, IsOnlyCalledFrom(function, "anywhere"))

		var site string
		// Both calls are on one line, so that site is also the place from which Wait is called.
		go func() { site = Site(Callers()); group.Wait() }()
		synctest.Wait()
		require.True(t, IsOnlyCalledFrom(function, site))

		go func() { group.Wait() }()
		synctest.Wait()
		require.False(t, IsOnlyCalledFrom(function, site))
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
