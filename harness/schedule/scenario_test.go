package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/record"
)

func TestScenarioAppliesTheLimitsOfItsSchedule(t *testing.T) {
	const hang = "2s for 9s HangDisk(alpha/m3)"
	for limits, want := range map[string]record.Outcome{
		"20s":             record.Passed,
		"4s":              record.Failed,
		"20s HangDisk=4s": record.Failed,
	} {
		t.Run(limits, func(t *testing.T) {
			r := playForResult(t, "within "+limits+"; "+hang)
			require.Equal(t, want, r.Outcome, r)
		})
	}
}
