package bench

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
)

func TestFaultPeriodIsEqualOnAllEngines(t *testing.T) {
	timings := map[string]bound.Timing{"production": bound.Production(), "compressed": bound.Compressed(), "outside": bound.Outside()}
	for name, timing := range timings {
		require.Equal(t, 10*time.Second, longestPeriod(timing.With(bound.Manager{})), "%s, without declared intervals", name)
		require.Equal(t, time.Minute, longestPeriod(timing.With(bound.Manager{Poll: time.Minute})), "%s, with a slow poll", name)
	}
}
