package proc

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// endMainThreadEnv makes the test binary print its id and end its main thread, while its other threads keep running.
const endMainThreadEnv = "STORMWATCH_TEST_END_MAIN_THREAD"

// The main thread is ended in an init function, because only init functions are sure to run on the main thread.
func init() {
	if os.Getenv(endMainThreadEnv) == "" {
		return
	}
	signal.Ignore(syscall.SIGTERM)
	// The program exits by itself after 20 s, so that a failed test leaves no process behind.
	time.AfterFunc(20*time.Second, func() {
		fmt.Println("survived")
		os.Exit(0)
	})
	fmt.Println(os.Getpid())
	_, _, _ = syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0)
}

func TestProgramWithoutMainThreadIsKilled(t *testing.T) {
	testutil.SkipIfShort(t)
	p, out := start(t, endMainThreadEnv+"=yes "+shell.Quote(os.Args[0])+"; :")
	out.await(t, 1)
	stat := "/proc/" + out.lines[0] + "/stat"
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		text, _ := os.ReadFile(stat)
		assert.Contains(t, string(text), ") Z ")
	}, time.Minute, time.Millisecond)

	p.End(100 * time.Millisecond)

	require.NoFileExists(t, stat)
	require.NotContains(t, out.lines, "survived")
}
