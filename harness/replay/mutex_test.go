package replay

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

// inTrackedBubble runs f as a virtual world would.
func inTrackedBubble(t *testing.T, f func(*testing.T)) {
	if !Built() {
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
	t.Run("Lock", func(t *testing.T) { f(t, mu.Lock, mu.Unlock, &mu) })
	t.Run("TryLock", func(t *testing.T) { f(t, func() { mu.TryLock() }, mu.Unlock, &mu) })
	t.Run("two writers", func(t *testing.T) { f(t, rw.Lock, rw.Unlock, &rw) })
	t.Run("writer", func(t *testing.T) { f(t, rw.Lock, rw.Unlock, rw.RLocker()) })
	t.Run("trying writer", func(t *testing.T) { f(t, func() { rw.TryLock() }, rw.Unlock, rw.RLocker()) })
	t.Run("reader", func(t *testing.T) { f(t, rw.RLock, rw.RUnlock, &rw) })
	t.Run("trying reader", func(t *testing.T) { f(t, func() { rw.TryRLock() }, rw.RUnlock, &rw) })
}

// timeToLock returns how much time passes until it gets a lock, while a timer gives the clock a reason to move.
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
			lock() // a hold that has ended must not count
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
		for !done.Load() { // without preemption it never ends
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
