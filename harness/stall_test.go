package harness_test

import (
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
)

// A run that fails while the test process is stopped is not judged, because a lack of CPU time may have caused the failure.
func TestStalledRunIsNotJudged(t *testing.T) {
	testutil.SkipIfShort(t)
	panicking := wrapPlain(func(m harness.Manager) harness.Manager {
		return closeStub{m, func() error { _ = m.Close(); panic("at the disco") }}
	})

	r := realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
		r := executeEmbedded(t, oneMember, panicking, harness.Options{}, startManager)
		assert.Nil(a, r.Stalled)
		return r
	})
	require.Equal(t, record.Failed, r.Outcome, r.String())

	r = executeEmbedded(t, oneMember, panicking, harness.Options{}, func(w *harness.World) {
		w.StartManager() // scheduling delays count only once the manager has been given a cluster
		pauseProcess(t, w)
	})
	require.Equal(t, record.NotJudged, r.Outcome, r.String())
	require.NotNil(t, r.Stalled)
	require.Regexp(t, `^the machine stalled (for|at) \d.*; without that, .* would have failed$`, r.Cause)
}

// pauseProcess stops the test process with SIGSTOP for twice the scheduling delay that a run tolerates.
func pauseProcess(t *testing.T, w *harness.World) {
	t.Helper()
	script := fmt.Sprintf("kill -STOP %d; sleep %.1f; kill -CONT %[1]d", os.Getpid(), 2*w.Timing().Slack.Seconds())
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		t.Skipf("this system cannot stop a process: %v: %s", err, out)
	}
}

func TestFailureBeforeStallCounts(t *testing.T) {
	testutil.SkipIfShort(t)
	var panics atomic.Bool
	panicking := wrapPlain(func(m harness.Manager) harness.Manager {
		return viewStub{m, func(cluster string) (harness.View, bool) {
			if panics.Load() {
				panic("at the disco")
			}
			return m.View(cluster)
		}}
	})
	// Repeat the run if a real scheduling delay comes before the panic, because the run would then not be judged.
	r := realtime.Repeat(t, func(*realtime.Attempt) *harness.Result {
		panics.Store(false)
		return executeEmbedded(t, oneMember, panicking, harness.Options{}, func(w *harness.World) {
			w.StartManager()
			panics.Store(true)
			w.Sleep(time.Second)
			panics.Store(false)
			pauseProcess(t, w)
		})
	})
	require.NotNil(t, r.Stalled)
	require.Equal(t, record.Failed, r.Outcome, r.String())
	require.Contains(t, r.String(), "at the disco")
	// The delay may be noticed only after the record has ended, so compare with the start of the delay.
	require.Greater(t, r.Record.End, r.Stalled.At-r.Stalled.Late, "the record is that of the whole run")

	note := r.Verdicts[len(r.Verdicts)-1]
	require.Regexp(t, `^judged only until \S+, so it may have more problems: the machine stalled`, note.Evidence)
}
