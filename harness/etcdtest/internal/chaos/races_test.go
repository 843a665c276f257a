package chaos

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/goroutine"
)

func TestTwoCallersAwaitIdleInNoTime(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		r := NewRun(nil, new(Shared))
		r.Begin(Env{})

		var callers sync.WaitGroup
		for range 2 {
			callers.Go(func() { r.awaitIdle(goroutine.CurrentBubble()) })
		}
		callers.Wait()

		require.Zero(t, time.Since(r.began))
	})
}
