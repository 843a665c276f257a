package runner

import (
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// endIdleThreads makes Go end the threads that no goroutine has locked.
func endIdleThreads() {
	const moreThanThereAre = 100
	var locked, ended sync.WaitGroup
	locked.Add(moreThanThereAre)
	for range moreThanThereAre {
		ended.Go(func() {
			runtime.LockOSThread()
			locked.Done()
			locked.Wait()
		})
	}
	ended.Wait()
}

func TestChildOutlivesIdleThreadsOfItsParent(t *testing.T) {
	const answersLater = `sleep 0.2; tail -c +$(($(wc -c <"$0.gob") + 1)) `
	news := childMessage{News: "started"}
	whole := scriptedWorker(t, "", news, childMessage{Result: &harness.Result{Outcome: record.Passed}})
	worker := scriptedWorker(t, answersLater+whole.Binary+".gob >&3", news)

	var wg sync.WaitGroup
	defer wg.Wait()
	for range 5 { // Go never ends the main thread, which may start a child
		r := worker.RunAll(t.Context(), []Spec{programSpec()}, func(string) { wg.Go(endIdleThreads) })[0]
		require.Equal(t, record.Passed, r.Outcome, r.Cause)
	}
}
