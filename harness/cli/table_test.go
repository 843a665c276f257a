package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestTableShowsByHowMuchALimitWasMissed(t *testing.T) {
	missed := func(excess, lasted time.Duration) time.Duration {
		return missedBy(record.Verdict{Excess: excess, Wrong: []record.Wrong{{From: time.Minute, To: time.Minute + lasted}}})
	}
	require.Equal(t, 650*time.Millisecond, missed(41*time.Second, 650*time.Millisecond), "a late failover")
	require.Equal(t, time.Second, missed(time.Second, time.Minute), "a steady lag")
}
