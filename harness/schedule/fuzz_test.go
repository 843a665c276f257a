package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

// FuzzScheduleRoundTrip checks that a schedule is unchanged after it is printed and parsed again, both as a file and as one line. Otherwise
// a saved failure would not repeat the original run.
func FuzzScheduleRoundTrip(f *testing.F) {
	f.Add("HangDisk(alpha/leader) for 30s")
	f.Add("> # a story\r\nmanager naive; seed 7; workload services; fails freshness\n1.5s Rival(); 9s Close(); until 1m")
	f.Add("cluster a 1 tls auth; watch a/m1; Rest(a) for 2s at 1s")
	f.Add("trial startup; RefuseRequest(alpha, 1, Put:/shop/a%3Bb/*)")
	for seed := uint64(20); seed < 26; seed++ {
		f.Add(schedule.Draw(seed, schedule.Space{}).String())
	}

	f.Fuzz(func(t *testing.T, text string) {
		s, err := schedule.Parse(text)
		if err != nil {
			return
		}

		saved, err := schedule.Parse(s.String())
		require.NoError(t, err, s.String())
		require.Equal(t, s.String(), saved.String())

		rerun, err := schedule.Parse(s.Line())
		require.NoError(t, err, s.Line())
		require.Equal(t, s.Line(), rerun.Line())
	})
}
