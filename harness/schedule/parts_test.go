package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestPartsLeaveOutTheFaultsAndTheRival(t *testing.T) {
	const (
		rival = "0s for 9s Rival()"
		rest  = "1s for 9s Rest(alpha)"
		kill  = "2s for 5s Kill(alpha/m1)"
		lose  = "3s LoseLease(alpha)"
	)
	for name, test := range map[string]struct {
		whole string
		want  []string
	}{
		"one fault":           {kill, nil},
		"only faults":         {kill + ";" + lose, []string{kill, lose}},
		"neither":             {rest + "; 2s Apply(beta)", nil},
		"only a rival":        {rival, nil},
		"a fault and a rest":  {rest + ";" + kill, []string{rest}},
		"a rival and a rest":  {rival + ";" + rest, []string{rest}},
		"a rival and a fault": {rival + ";" + kill, []string{rival, kill}},
		"all three":           {rival + ";" + rest + ";" + kill, []string{rival + ";" + rest, rest + ";" + kill, rest}},
	} {
		t.Run(name, func(t *testing.T) {
			parse := func(steps string) schedule.Schedule {
				s, err := schedule.Parse("cluster alpha 3; cluster beta 3; watch alpha/m2; until 1m; " + steps)
				require.NoError(t, err)
				return s
			}

			var want, got []string
			for _, steps := range test.want {
				want = append(want, parse(steps).Line())
			}
			for _, part := range parse(test.whole).Parts() {
				got = append(got, part.Line())
			}
			require.Equal(t, want, got)
		})
	}
}

func TestTrimmedKeepsTheTimesBetweenSteps(t *testing.T) {
	for text, want := range map[string]string{
		"100s for 20s HangDisk(alpha/m1); until 4m":               "5s for 20s HangDisk(alpha/m1)",
		"2s for 20s HangDisk(alpha/m1); until 30s":                "2s for 20s HangDisk(alpha/m1)",
		"1m Backup(alpha); 2m Restore(alpha); until 2m":           "5s Backup(alpha); 65s Restore(alpha)",
		"1m for 1m Rival(); 100s for 5s Kill(alpha/m1); until 4m": "5s for 1m Rival(); 45s for 5s Kill(alpha/m1)",
	} {
		s, err := schedule.Parse("cluster alpha 3; watch alpha/m1; " + text)
		require.NoError(t, err)
		short, err := schedule.Parse("cluster alpha 3; watch alpha/m1; " + want)
		require.NoError(t, err)

		before := s.String()
		require.Equal(t, short.String(), s.Trimmed().String())
		require.Equal(t, before, s.String(), "the original has changed")
	}
}
