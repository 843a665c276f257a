package runner

import (
	"fmt"
	"runtime"
	"sync"
	"syscall"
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
	for range 5 { // repeat, because a child that the main thread starts proves nothing: Go never ends that thread
		r := worker.RunAll(t.Context(), []Spec{programSpec()}, func(string) { wg.Go(endIdleThreads) })[0]
		require.Equal(t, record.Passed, r.Outcome, r.Cause)
	}
}

func TestExactReplayDropsInheritedDescriptors(t *testing.T) {
	// Like an inherited descriptor, this copy of standard error stays open across exec. Scripts often use 200 for a lock.
	fd, _, errno := syscall.Syscall(syscall.SYS_FCNTL, 2, syscall.F_DUPFD, 200)
	require.Zero(t, errno)
	defer syscall.Close(int(fd))
	worker := scriptedWorker(t, fmt.Sprintf("[ -e /proc/self/fd/%d ] && echo inherited || echo closed; exit 1", fd))

	r := worker.Run(t.Context(), Spec{Engine: Engine{Kind: Virtual}, Client: Client{Name: "shop"}})
	require.Contains(t, r.String(), "its last output: closed")
}

func TestExactReplayGetsAConstantPath(t *testing.T) {
	worker := scriptedWorker(t, `touch "$`+childSpecEnv+`.new" && echo "$`+childSpecEnv+`"; exit 1`)

	r := worker.Run(t.Context(), Spec{Engine: Engine{Kind: Virtual}, Client: Client{Name: "shop"}})
	require.Contains(t, r.String(), "its last output: /proc/self/fd/5/spec.json")
}
