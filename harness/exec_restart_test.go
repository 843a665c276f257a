//go:build unix

package harness_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func runSteps(t *testing.T, p harness.Exec, steps string) *harness.Result {
	t.Helper()
	testutil.SkipIfShort(t)
	t.Parallel()
	s, err := schedule.Parse("cluster alpha 1; " + steps)
	require.NoError(t, err)
	timing := bound.Compressed()
	return harness.Repeat(t, func() *harness.Result {
		return harness.Execute(t.Context(), embedded.Engine{}, s.Scenario("a-test"), p.Candidate(), harness.Options{Timing: &timing})
	})
}

// The outage is longer than the program's time to start, and the program is killed again in the middle of it.
func TestProgramStartsWhileEtcdIsUnreachable(t *testing.T) {
	p := program("count")
	p.Ready = 5 * time.Second
	r := runSteps(t, p, "0s for 1s KillManager(1); 500ms for 9s BlackholeManager(alpha, 1); 2s for 500ms KillManager(1)")
	require.Equal(t, record.Passed, r.Outcome, r)
	blackhole := r.Record.Faults[1]
	require.InDelta(t, 9, (blackhole.To - blackhole.From).Seconds(), 1)
	require.NotContains(t, fmt.Sprint(r.Verdicts), "touched nothing")
	require.Len(t, r.Record.Tenures, 2)
	require.GreaterOrEqual(t, r.Record.Tenures[1].From, blackhole.To, "it is checked again once it is ready")
}

// exitsAtSecondStart returns a program that exits at once when it is started for the second time.
func exitsAtSecondStart(t *testing.T) harness.Exec {
	p, starts := program("count"), filepath.Join(t.TempDir(), "starts")
	p.Command = "echo >> " + starts + "; [ $(wc -l < " + starts + ") -ne 2 ] && " + p.Command
	return p
}

const startInOutage = "0s for 1s KillManager(1); 500ms for 2s BlackholeManager(alpha, 1)"

func TestExitAtStartInOutageIsRestarted(t *testing.T) {
	p := exitsAtSecondStart(t)
	p.Restart = true
	r := runSteps(t, p, startInOutage)
	require.Equal(t, record.Passed, r.Outcome, r)
}

func TestExitAtStartInOutageSuggestsRestart(t *testing.T) {
	r := runSteps(t, exitsAtSecondStart(t), startInOutage)
	require.Equal(t, []string{"start"}, r.FailedOracles(), r)
	require.Contains(t, r.String(), "add --restart")
}
