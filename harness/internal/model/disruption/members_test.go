package disruption

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/rule"

	"github.com/stormwatch/stormwatch/harness/bound"
)

func TestDisruptedMembersAreNamed(t *testing.T) {
	const never = -1
	// seen returns the control client's observations of one minute. It reads from m1 and m2 once a second, and m2 does not answer from the
	// second silent until the second back. Updates are written at the seconds in written. Each arrives through m1 at once, and through m2
	// at the second that through returns.
	seen := func(silent, back int, written []int, through func(at int) int) Observations {
		s := Observations{Bounds: bound.Bounds{Timing: bound.Outside()}, End: time.Minute}
		at := func(second int) time.Duration { return time.Duration(second) * time.Second }
		for second := range 60 {
			s.Reads = append(s.Reads, Answer{Member: "m1", Sent: at(second), Answered: at(second)})
			if second >= silent && second < back {
				s.Reads = append(s.Reads, Answer{Member: "m2", Sent: at(second), Answered: never})
			} else {
				s.Reads = append(s.Reads, Answer{Member: "m2", Sent: at(second), Answered: at(second)})
			}
		}
		for _, second := range written {
			s.Updates = append(s.Updates, Answer{Member: "m1", Sent: at(second), Answered: at(second)})
			if to := through(second); to >= 0 {
				s.Updates = append(s.Updates, Answer{Member: "m2", Sent: at(second), Answered: at(to)})
			}
		}
		return s
	}
	atOnce := func(at int) int { return at }
	for name, test := range map[string]struct {
		seen Observations
		want string
	}{
		"names no member if all answer and deliver promptly": {
			seen(0, 0, []int{5, 20, 50}, atOnce), "no member was silent or behind for more than 2s",
		},
		"names a member that is silent for 20 s":         {seen(10, 30, nil, atOnce), "m2 was silent for 20s"},
		"names a member that stays silent until the end": {seen(10, 60, nil, atOnce), "m2 was silent for 50s"},
		"names a member that delivers each update 6 s late": {
			seen(0, 0, []int{5, 20, 50}, func(at int) int { return at + 6 }), "m2 was behind 3 times, for up to 6s",
		},
		"names a member that stops delivering updates": {seen(0, 0, []int{5, 20, 50}, func(at int) int {
			if at > 10 {
				return never
			}
			return at
		}), "m2 was behind for 40s"},
		"names no member if one misses a rare update during a restart of 2 s": {seen(20, 22, []int{5, 21, 50}, func(at int) int {
			if at == 21 {
				return never
			}
			return at
		}), "no member was silent or behind for more than 2s"},
	} {
		extent, text := Compute(test.seen).Members()
		require.Equal(t, test.want, text, name)
		require.Equal(t, strings.HasPrefix(text, "m2"), extent == rule.SomeMembers, name)
		require.Equal(t, strings.HasPrefix(text, "no member was"), extent == rule.NoMember, name)
	}
}
