package lab_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/lab"
	"github.com/stormwatch/stormwatch/harness/internal/counters"
	"github.com/stormwatch/stormwatch/harness/schedule"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// A saved schedule may refer to a member by its role only if a replay cannot confuse that member with another one. In the rows, $L is the
// leader, $F and $G are the followers, and $W is the watched member.
func TestSavedScheduleKeepsMembersApart(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for name, c := range map[string]struct {
		hasManager  bool
		typed, want []string
		watch       string
	}{
		"overlapping faults on the leader and on a follower are both saved by name": {
			typed: []string{"DropProgress($L)", "DropProgress($G)"},
			want:  []string{"MoveLeader($L)", "DropProgress($L)", "DropProgress($G)"}, watch: "$L",
		},
		"the leader is saved by role if the fault on a follower was healed first": {
			typed: []string{"DropProgress($G)", "heal", "DropProgress($L)"},
			want:  []string{"MoveLeader($L)", "DropProgress($G)", "DropProgress(alpha/leader)"}, watch: "$G",
		},
		"a fault typed with the role follower is saved with the member's name": {
			typed: []string{"DropProgress(alpha/follower)"},
			want:  []string{"MoveLeader($L)", "DropProgress($F)"}, watch: "$F",
		},
		"a schedule with a partition of named members also names the watched member": {
			hasManager: true,
			typed:      []string{"PartitionOneWay([$F], [$G])"},
			want:       []string{"MoveLeader($L)", "PartitionOneWay([$F], [$G])"}, watch: "$W",
		},
		"the leader is saved by role once the session's first faults have been healed": {
			typed: []string{"DropProgress($F)", "heal", "DropProgress($G)", "DropProgress($L)"},
			want:  []string{"MoveLeader($L)", "DropProgress($F)", "DropProgress($G)", "DropProgress(alpha/leader)"}, watch: "$F",
		},
		"the watched member is saved by role even while a fault on named members is active": {
			hasManager: true,
			typed:      []string{"PartitionOneWay([$F], [$G])", "DropProgress(alpha/watched)"},
			want:       []string{"MoveLeader($L)", "PartitionOneWay([$F], [$G])", "DropProgress(alpha/watched)"}, watch: "$W",
		},
		"after the first fault the watched member is saved as watched, even if it leads": {
			hasManager: true,
			typed:      []string{"MoveLeader($W)", "DropProgress(alpha/watched)", "DropProgress($W)"},
			want:       []string{"DropProgress(alpha/watched)", "DropProgress(alpha/watched)"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var names *strings.Replacer
			out := repeat(t, func(t testing.TB, start startFunc) {
				o := lab.Options{Clusters: alpha(3), Timing: compressedTiming()}
				if c.hasManager {
					o.Candidate = counters.Watching()
				}
				r := start(o)
				state := r.await("a leader and the manager", time.Minute, func(s lab.State) bool {
					return s.Clusters[0].Leader != "" && c.hasManager == (s.Joined != nil)
				})
				names = namesByRole(state.Clusters[0])
				for _, step := range c.typed {
					var err error
					switch step = names.Replace(step); step {
					case "heal":
						_, err = r.client().Heal(t.Context(), lab.Heal{})
					case names.Replace("MoveLeader($L)"): // The member is already the leader, so there is nothing to move.
					default:
						_, err = r.client().Fault(t.Context(), step)
					}
					require.NoError(t, err)
				}
			})

			saved, err := schedule.Parse(out.Done.String())
			require.NoError(t, err)
			var steps []string
			for _, step := range saved.Steps {
				steps = append(steps, step.Action.String())
			}
			steps = slices.DeleteFunc(steps, func(step string) bool { return step == "MoveLeader(alpha/watched)" })
			require.Equal(t, names.Replace(strings.Join(c.want, "; ")), strings.Join(steps, "; "))
			if c.watch != "" {
				require.Equal(t, names.Replace(c.watch), saved.Watch[0].String())
			}
		})
	}
}

func TestSavedScheduleKeepsUserLimits(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	out := repeat(t, func(_ testing.TB, start startFunc) {
		o := lab.Options{Clusters: alpha(1), Timing: compressedTiming(), Candidate: counters.Watching()}
		o.Candidate.Within.Any = time.Minute
		start(o).await("the manager", time.Minute, func(s lab.State) bool { return s.Joined != nil })
	})
	require.Contains(t, out.Done.String(), "\nwithin 1m0s\n")
}

// namesByRole returns a replacer of the placeholders for the members.
func namesByRole(c lab.ClusterState) *strings.Replacer {
	pairs := []string{"$L", "alpha/" + c.Leader}
	followers := []string{"$F", "$G"}
	for _, m := range c.Members {
		if m.Member != c.Leader {
			pairs = append(pairs, followers[0], "alpha/"+m.Member)
			followers = followers[1:]
		}
		if len(m.Watches) > 0 {
			pairs = append(pairs, "$W", "alpha/"+m.Member)
		}
	}
	return strings.NewReplacer(pairs...)
}
