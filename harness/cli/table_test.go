package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestTableShowsByHowMuchALimitWasMissed(t *testing.T) {
	missed := func(excess, lasted time.Duration) time.Duration {
		return missedBy(record.Verdict{Excess: excess, Violations: []record.Violation{{From: time.Minute, To: time.Minute + lasted}}})
	}
	require.Equal(t, 650*time.Millisecond, missed(41*time.Second, 650*time.Millisecond), "a late failover")
	require.Equal(t, time.Second, missed(time.Second, time.Minute), "a steady lag")
}

func TestExcessWithoutRecoveryIsLowerBound(t *testing.T) {
	verdict := func(recovery, bound time.Duration) string {
		r := &harness.Result{Outcome: record.Failed, Recovery: recovery, Bound: bound}
		r.Verdicts = []record.Verdict{{Check: "freshness", Outcome: record.Failed, Excess: time.Second}}
		return rows([]*harness.Result{r})[0].verdict()
	}
	require.Equal(t, "FAILED: freshness by 1.0s", verdict(3*time.Second, 2*time.Second))
	require.Equal(t, "FAILED: freshness by 1.0s or more", verdict(-1, 2*time.Second))
	require.Equal(t, "FAILED: freshness by 1.0s or more", verdict(0, 0), "the scenario has timed no recovery")
}
