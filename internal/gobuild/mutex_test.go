package gobuild

import (
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/goroutine"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// inTrackedBubble runs f in a synctest bubble that is set up as on the virtual engine: with one processor, rare preemption and mutex
// tracking.
func inTrackedBubble(t *testing.T, f func(*testing.T)) {
	if !IsReplayBuild() {
		testutil.Unavailable(t, "it needs a replay build: make test-replay")
	}
	require.NoError(t, goroutine.CheckRuntime(t))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer goroutine.PreemptRarely()()
	synctest.Test(t, func(t *testing.T) {
		goroutine.TrackMutexes()
		f(t)
	})
}

// forEachConflict calls f with each way to hold a mutex that makes another goroutine wait.
func forEachConflict(t *testing.T, f func(t *testing.T, lock, unlock func(), waiter sync.Locker)) {
	var mu sync.Mutex
	var rw sync.RWMutex
	t.Run("Mutex.Lock waits for a holder that called Lock", func(t *testing.T) { f(t, mu.Lock, mu.Unlock, &mu) })
	t.Run("Mutex.Lock waits for a holder that called TryLock", func(t *testing.T) { f(t, func() { mu.TryLock() }, mu.Unlock, &mu) })
	t.Run("RWMutex.Lock waits for a holder that called Lock", func(t *testing.T) { f(t, rw.Lock, rw.Unlock, &rw) })
	t.Run("RWMutex.RLock waits for a holder that called Lock", func(t *testing.T) { f(t, rw.Lock, rw.Unlock, rw.RLocker()) })
	t.Run("RWMutex.RLock waits for a holder that called TryLock", func(t *testing.T) {
		f(t, func() { rw.TryLock() }, rw.Unlock, rw.RLocker())
	})
	t.Run("RWMutex.Lock waits for a holder that called RLock", func(t *testing.T) { f(t, rw.RLock, rw.RUnlock, &rw) })
	t.Run("RWMutex.Lock waits for a holder that called TryRLock", func(t *testing.T) { f(t, func() { rw.TryRLock() }, rw.RUnlock, &rw) })
}

// timeToLock locks l and returns how much virtual time that took. It keeps a timer pending, because the virtual clock advances only to a
// timer.
func timeToLock(l sync.Locker) time.Duration {
	defer time.AfterFunc(time.Hour, func() {}).Stop()
	began := time.Now()
	l.Lock()
	defer l.Unlock()
	return time.Since(began)
}

func TestClockMovesForHolderInBubble(t *testing.T) {
	forEachConflict(t, func(t *testing.T, lock, unlock func(), waiter sync.Locker) {
		inTrackedBubble(t, func(t *testing.T) {
			lock()
			time.AfterFunc(time.Minute, unlock)
			require.Equal(t, time.Minute, timeToLock(waiter))
		})
	})
}

func TestClockWaitsForHolderOutsideBubble(t *testing.T) {
	forEachConflict(t, func(t *testing.T, lock, unlock func(), waiter sync.Locker) {
		turn := make(chan struct{})
		go func() {
			select {
			case <-turn:
				lock()
				time.AfterFunc(20*time.Millisecond, unlock)
				close(turn)
			case <-t.Context().Done():
			}
		}()
		inTrackedBubble(t, func(t *testing.T) {
			// Lock and unlock inside the bubble first. The mutex must not count as held by the bubble afterwards.
			lock()
			unlock()
			turn <- struct{}{}
			<-turn
			require.Zero(t, timeToLock(waiter))
		})
	})
}

func TestMutexStopsClockOfOtherBubbles(t *testing.T) {
	held := make(chan *sync.Mutex)
	go func() { time.AfterFunc(20*time.Millisecond, (<-held).Unlock) }()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		mu.Lock()
		held <- &mu
		require.Zero(t, timeToLock(&mu))
	})
}

func TestLoopWithMutexStarvesNobody(t *testing.T) {
	inTrackedBubble(t, func(t *testing.T) {
		var mu sync.Mutex
		var loop sync.WaitGroup
		defer loop.Wait()
		loop.Go(func() {
			for range 100 {
				mu.Lock()
				time.Sleep(time.Second)
				mu.Unlock()
			}
		})
		synctest.Wait()
		require.LessOrEqual(t, timeToLock(&mu), 2*time.Second)
	})
}

func TestBusyLoopInTestIsPreempted(t *testing.T) {
	inTrackedBubble(t, func(*testing.T) {
		var done atomic.Bool
		go done.Store(true)
		for !done.Load() {
			// This loop ends only if the runtime preempts it, so that the other goroutine can set done.
		}
	})
}

func TestJitterDoesNotDependOnCaches(t *testing.T) {
	inTrackedBubble(t, func(t *testing.T) {
		jitter := func(cached int) uint64 {
			goroutine.RestartRandom(1)
			for range cached {
				rand.Uint64()
			}
			time.Sleep(time.Second)
			require.Len(t, maps.Collect(slices.All(make([]bool, cached))), cached)
			return rand.Uint64()
		}
		require.Equal(t, jitter(0), jitter(50))
		require.NotEqual(t, jitter(0), rand.Uint64())
	})
}

func TestSeedDecidesOrderOfMap(t *testing.T) {
	inTrackedBubble(t, func(t *testing.T) {
		order := func(seed uint64) []int {
			goroutine.RestartRandom(seed)
			return slices.Collect(maps.Keys(maps.Collect(slices.All(make([]bool, 50)))))
		}
		first := order(1)
		require.NotEqual(t, first, order(2))
		require.Equal(t, first, order(1))
	})
}
