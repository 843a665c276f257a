package schedule_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/schedule"
)

func TestFaultsAloneKeepTheStepsThatTheyNeed(t *testing.T) {
	for name, test := range map[string]struct {
		whole string
		want  []string
	}{
		"one fault": {"1s for 9s Rest(alpha); 2s for 5s Kill(alpha/m1)", nil},
		"two faults": {
			"1s for 5s Kill(alpha/m1); 2s for 9s Rest(alpha); 3s Compact(alpha)",
			[]string{"1s for 5s Kill(alpha/m1)", "3s Compact(alpha)"},
		},
		"dropped progress": {
			"1s for 9s Rest(alpha); 2s for 8s DropProgress(alpha/m1); 3s Compact(alpha)",
			[]string{"1s for 9s Rest(alpha); 2s for 8s DropProgress(alpha/m1)", "3s Compact(alpha)"},
		},
		"a repeated fault": {
			"1s Compact(alpha); 2s Compact(alpha); 3s LoseLease(alpha)", []string{"1s Compact(alpha)", "3s LoseLease(alpha)"},
		},
		"a rival at another time": {
			"1s for 2s Kill(alpha/m1); 5s for 9s Rival(); 6s for 1s Kill(alpha/m2); 20s Compact(alpha)",
			[]string{"1s for 2s Kill(alpha/m1)", "5s for 9s Rival(); 6s for 1s Kill(alpha/m2)", "20s Compact(alpha)"},
		},
		"a rival": {
			"0s for 9s Rival(); 1s LoseLease(alpha); 3s Compact(alpha)",
			[]string{"0s for 9s Rival(); 1s LoseLease(alpha)", "0s for 9s Rival(); 3s Compact(alpha)"},
		},
		"a restore": {
			"1s Backup(alpha); 2s Backup(beta); 3s Compact(alpha); 5s Restore(alpha)",
			[]string{"3s Compact(alpha)", "1s Backup(alpha); 5s Restore(alpha)"},
		},
		"a new password": {
			"1s Apply(alpha, beta); 2s ChangePassword(alpha); 3s Apply(beta); 4s Apply(alpha); 5s Compact(alpha)",
			[]string{"2s ChangePassword(alpha); 4s Apply(alpha)", "5s Compact(alpha)"},
		},
		"a new member": {
			"1s AddMember(alpha); 5s for 5s Kill(alpha/m4); 6s for 5s Kill(alpha/m1)",
			[]string{"1s AddMember(alpha)", "1s AddMember(alpha); 5s for 5s Kill(alpha/m4)", "6s for 5s Kill(alpha/m1)"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			parse := func(steps string) schedule.Schedule {
				s, err := schedule.Parse("cluster alpha 3 auth; cluster beta 3; watch alpha/m2; until 1m; " + steps)
				require.NoError(t, err)
				return s
			}

			var want, got []string
			for _, steps := range test.want {
				want = append(want, parse(steps).Line())
			}
			for _, alone := range parse(test.whole).FaultsAlone() {
				got = append(got, alone.Line())
			}
			require.Equal(t, want, got)
		})
	}
}

func TestFaultAloneGetsItsOwnDefaultWatch(t *testing.T) {
	s, err := schedule.Parse("cluster alpha 3; 1s for 2s Kill(alpha/m2); 5s for 9s Freeze(alpha/m3)")
	require.NoError(t, err)
	require.Equal(t, "cluster alpha 3; watch alpha/m3; 5s for 9s Freeze(alpha/m3); until 14s", s.FaultsAlone()[1].Line())
}

func TestAtMostTenFaultsAreRunAlone(t *testing.T) {
	text := "cluster alpha 3"
	for second := range 12 {
		text += fmt.Sprintf("; 1s for %ds Freeze(alpha/m1)", second+1)
	}
	s, err := schedule.Parse(text)
	require.NoError(t, err)
	require.Len(t, s.FaultsAlone(), 10)
}
