//go:build unix

package programtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func runSteps(t *testing.T, p harness.Exec, steps string) *harness.Result {
	t.Helper()
	t.Parallel()
	s, err := schedule.Parse("cluster alpha 1; " + steps)
	require.NoError(t, err)
	return runCompressed(t, s.Scenario("a-test"), p)
}

// The program is restarted while it cannot reach etcd, for longer than its startup timeout, and is killed once more during that outage. The
// run must still pass.
func TestProgramStartsWhileEtcdIsUnreachable(t *testing.T) {
	testutil.Long(t)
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
func exitsAtSecondStart() harness.Exec {
	p := program("count")
	p.Command = "echo >> {dir}/starts; [ $(wc -l < {dir}/starts) -ne 2 ] && " + p.Command
	return p
}

const startInOutage = "0s for 1s KillManager(1); 500ms for 2s BlackholeManager(alpha, 1)"

func TestExitAtStartInOutageIsRestarted(t *testing.T) {
	testutil.Long(t)
	p := exitsAtSecondStart()
	p.Restart = true
	r := runSteps(t, p, startInOutage)
	require.Equal(t, record.Passed, r.Outcome, r)
}

func TestExitAtStartInOutageSuggestsRestart(t *testing.T) {
	testutil.Long(t)
	r := runSteps(t, exitsAtSecondStart(), startInOutage)
	require.Equal(t, []string{"start"}, r.FailedChecks(), r)
	require.Contains(t, r.String(), "add --restart")
}
