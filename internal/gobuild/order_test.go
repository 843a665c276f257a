package gobuild

import (
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The same seed must wake goroutines that sleep until the same instant in the same order. This test needs no etcd, so it is a quick way to
// check replays on another Go version.
func TestSeedFixesSimultaneousEventOrder(t *testing.T) {
	const child = "STORMWATCH_SEED"
	if seed, err := strconv.ParseUint(os.Getenv(child), 10, 64); err == nil {
		PrepareReplay(seed)
		// This goroutine wakes by the wall clock, like the watchdog of a real run. It must not disturb the order.
		go func() {
			for range time.Tick(100 * time.Microsecond) {
			}
		}()
		order := crc32.NewIEEE()
		synctest.Test(t, func(*testing.T) {
			for range 2000 {
				woken := make(chan byte)
				for i := range byte(20) {
					go func() {
						time.Sleep(time.Second)
						woken <- i
					}()
				}
				for range 20 {
					order.Write([]byte{<-woken})
				}
			}
		})
		fmt.Println(order.Sum32())
		return
	}
	if !IsReplayBuild() {
		testutil.Unavailable(t, "it needs a replay build: make test-replay")
	}
	self, err := os.Executable()
	require.NoError(t, err)
	order := func(seed int) string {
		run := exec.CommandContext(t.Context(), self, "-test.run", "^"+t.Name()+"$")
		run.Env = append(ReplayEnvironment(os.Environ()), fmt.Sprintf("%s=%d", child, seed))
		out, err := run.Output()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	first := order(1)
	for range 5 {
		require.Equal(t, first, order(1))
	}
	require.NotEqual(t, first, order(2))
}
