package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// testSpace lets a drawn schedule use one of two workloads, as a soak does.
var testSpace = Space{Workloads: []string{"tidb", "services"}}

func drawSchedules(n uint64) []Schedule {
	var all []Schedule
	for seed := uint64(1); seed <= n; seed++ {
		all = append(all, Draw(seed, testSpace))
	}
	return all
}

// drawStorms returns the schedules of the seeds 1 to n, except those that are trials.
func drawStorms(n uint64) []Schedule {
	return slices.DeleteFunc(drawSchedules(n), func(s Schedule) bool { return s.Trial != "" })
}

// drawableFaults returns the names of all faults that can be drawn. A drawn schedule must work with every engine and every manager, so it
// has no fault that needs several versions of etcd, host names, or a manager that is a process. RestoreBumped and LoseLeaseBeforeWrite are
// left out because drawing them would change the schedules of known seeds.
func drawableFaults() (names []string) {
	for _, d := range fault.All() {
		if !slices.Contains([]string{
			"KillAfterWrite", "DeleteAfterWrite", "DeleteParent", "DelayCache",
			"Upgrade", "LoseName", "Pause", "KillManager", "HangManagerDisk", "HangAPIServer", "KillAPIServer", "HalfOpenAPIServer",
			"RestoreBumped", "LoseLeaseBeforeWrite", "Failpoint", "KillJob", "KillJobBefore", "RefuseFrom",
		}, d.Name) {
			names = append(names, d.Name)
		}
	}
	return names
}

func TestDrawCoversAllFaultsAndActions(t *testing.T) {
	testutil.SkipIfShort(t)
	seen := map[string]int{}
	for _, s := range drawSchedules(2000) {
		for _, step := range s.Steps {
			switch a := step.Action.(type) {
			case Inject:
				seen[a.Fault.Name()]++
			case Apply:
				seen["Apply"]++
			case Rest:
				seen["Rest"]++
			case Rival:
				seen["Rival"]++
			case Close:
				seen["Close"]++
			}
		}
	}
	for _, name := range append(drawableFaults(), "Apply", "Rest", "Rival", "Close") {
		require.Greater(t, seen[name], 10, "%s is hardly ever drawn", name)
	}
}

// Even a short range of seeds must include a schedule that begins with a hung leader. That incident has a sixth of the total weight, so
// independent random draws would sometimes miss it for about forty seeds in a row.
func TestConsecutiveSeedsSpreadFirstIncidents(t *testing.T) {
	var weights []int
	for _, i := range incidents {
		weights = append(weights, i.weight)
	}
	for _, step := range []uint64{1, 2, 3} {
		since := 0
		for seed := uint64(2_000_000); seed < 2_001_000; seed += step {
			if since++; weightedIndex(seed*goldenRatio, weights) == 1 { // Index 1 is the incident hungLeader.
				since = 0
			}
			require.Less(t, since, 15, "seed %d", seed)
		}
	}
}

func TestDrawIsDeterministic(t *testing.T) {
	require.Equal(t, drawSchedules(50), drawSchedules(50))
	require.NotEqual(t, Draw(1, testSpace), Draw(2, testSpace))
}

func TestEveryIncidentIsDrawn(t *testing.T) {
	for i, incident := range incidents {
		require.Positive(t, incident.weight)
		steps := 0
		for seed := range uint64(20) {
			d := newDrawer(seed, testSpace)
			d.drawClusters()
			d.limit = time.Hour
			incident.draw(d, "alpha")
			steps += len(d.s.Steps)
		}
		require.GreaterOrEqual(t, steps, 10, "incident %d", i)
	}
}

func TestDrawnScheduleTextRoundTrip(t *testing.T) {
	for _, s := range drawSchedules(400) {
		again, err := Parse(s.String())
		require.NoError(t, err, s.String())
		require.Equal(t, s, again, s.String())
	}
}

// In a drawn schedule, the first step must leave the manager time to connect, every fault must end, and the whole run must take a few
// minutes.
func TestDrawnScheduleTiming(t *testing.T) {
	timing := bound.Production()
	var sum time.Duration
	all := drawStorms(400)
	for _, s := range all {
		require.NotEmpty(t, s.Steps)
		require.NotEmpty(t, s.Watch)
		require.GreaterOrEqual(t, s.Steps[0].At, 5*timing.Election)
		for _, step := range s.Steps {
			inject, fault := step.Action.(Inject)
			if _, rests := step.Action.(Rest); rests || fault && !inject.Fault.Once() {
				require.Positive(t, step.For, "%s does not end", step)
			}
		}
		whole := s.End() + timing.Stay
		require.LessOrEqual(t, whole, 10*time.Minute+timing.LeaseTTL, s.String())
		sum += whole
	}
	mean := sum / time.Duration(len(all))
	require.Greater(t, mean, 100*time.Second)
	require.Less(t, mean, 300*time.Second)
}

func TestRivalStartsWithoutActiveFaults(t *testing.T) {
	rivals := 0
	for _, s := range drawSchedules(400) {
		var end time.Duration
		for _, step := range s.Steps {
			if step.Action == (Rival{}) {
				require.Greater(t, step.At, end, s.String())
				rivals++
			}
			end = max(end, step.At+step.For)
		}
	}
	require.Greater(t, rivals, 20)
}

func TestMostDrawnSchedulesKeepQuorum(t *testing.T) {
	keep := 0
	for _, s := range drawStorms(400) {
		keeps := keepsQuorum(s)
		require.Equal(t, keeps, s.About[0] == "Drawn. Each cluster keeps its quorum.")
		if keeps {
			keep++
		}
	}
	require.Greater(t, keep, 200)
	require.Less(t, keep, 360)
}

func TestKeepsQuorumWithOverlappingFaults(t *testing.T) {
	for text, keeps := range map[string]bool{
		"Kill(alpha/m1) for 9s":                           true,
		"Kill(alpha/m1) for 9s; 6s for 9s Kill(alpha/m2)": false,
		// m1 is running again when m2 is killed.
		"Kill(alpha/m1) for 9s; 14s for 9s Kill(alpha/m2)": true,
		// The two killed members are in different clusters.
		"Kill(alpha/m1) for 9s; 6s for 9s Kill(beta/m2)": true,
		// Both faults are on the same member.
		"HangDisk(alpha/m1) for 9s; 6s for 9s Isolate(alpha/m1)":     true,
		"HangDisk(alpha/m1) for 9s; 6s for 9s Isolate(alpha/leader)": false,
		// Blackhole cuts a member off only from its clients, so the member still votes.
		"HangDisk(alpha/leader) for 9s; 6s for 9s Blackhole(alpha/m2)":                     true,
		"cluster alpha 5; HangDisk(alpha/m1) for 9s; 6s for 9s Freeze(alpha/leader)":       true,
		"cluster alpha 1; HangDisk(alpha/m1) for 9s":                                       false,
		"SlowDisk(alpha/m1, 3s) for 9s; 6s for 9s Kill(alpha/m2)":                          false,
		"Partition([alpha/m1], [alpha/m2 alpha/m3]) for 9s":                                true,
		"Partition([alpha/m1], [alpha/m2 alpha/m3]) for 9s; 6s for 2s FailDisk(alpha/m3)":  false,
		"Partition([alpha/m1 alpha/m2], [alpha/m3]) for 9s; 6s for 2s HangApply(alpha/m3)": true,
		"LoseQuorum(alpha) for 9s":                                                         false,
		"Backup(alpha); 9s Restore(alpha)":                                                 false,
		// After the removal, the cluster has two members and needs both.
		"RemoveMember(alpha/m1); 30s for 2s Kill(alpha/m2)": false,
		// After the addition, the cluster has four members and needs three.
		"AddMember(alpha); 30s for 9s Kill(alpha/m2); 31s for 9s Kill(alpha/m3)": false,
		// The quorum is lost for the moment in which m2 restarts.
		"Kill(alpha/m1) for 9s; 6s Restart(alpha/m2)":                                            false,
		"cluster alpha 3; cluster beta 3; watch alpha/m1; watch beta/m1; Reset(alpha/m1) for 9s": true,
	} {
		s, err := Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, keeps, keepsQuorum(s), text)
	}
}

func TestSpaceLimitsFaultsAndWorkloads(t *testing.T) {
	space := Space{Faults: []string{"HangDisk", "ExpireTokens"}, Workloads: []string{"tidb"}}
	for seed := range uint64(200) {
		s := Draw(seed, space)
		require.Equal(t, "tidb", s.Run.Workload)
		for _, step := range s.Steps {
			if inject, ok := step.Action.(Inject); ok {
				require.Contains(t, space.Faults, inject.Fault.Name())
			}
		}
	}
	require.Empty(t, Draw(1, Space{}).Run.Workload)
}

func TestFixedClustersExcludeReconfiguration(t *testing.T) {
	testutil.SkipIfShort(t)
	for _, clusters := range [][]string{{"alpha"}, {"east", "west"}} {
		for seed := range uint64(400) {
			s := Draw(seed, Space{FixedClusters: clusters})
			require.NotEmpty(t, s.Steps, "seed %d", seed)
			var names []string
			for _, c := range s.Clusters {
				names = append(names, c.Name)
				require.False(t, c.TLS || c.Auth, s.String())
			}
			require.Equal(t, clusters, names)
			for _, step := range s.Steps {
				_, reload := step.Action.(Apply)
				require.False(t, reload, s.String())
			}
		}
	}
}

func TestStartsOnceDrawsOneClusterAndInstance(t *testing.T) {
	for seed := range uint64(200) {
		s := Draw(seed, Space{StartsOnce: true})
		require.Len(t, s.Clusters, 1)
		require.NotRegexp(t, `\b(Apply|Rival|Close)\(`, s.String())
	}
}

func TestDrawsOnlySupportedCredentials(t *testing.T) {
	for _, space := range []Space{{NoTLS: true}, {NoPasswords: true}, {NoTLS: true, NoPasswords: true}} {
		var hasTLS, hasAuth bool
		for seed := range uint64(300) {
			for _, c := range Draw(seed, space).Clusters {
				hasTLS, hasAuth = hasTLS || c.TLS, hasAuth || c.Auth
			}
		}
		require.Equal(t, !space.NoTLS, hasTLS)
		require.Equal(t, !space.NoPasswords, hasAuth)
	}
}

func TestWithheldEventsLeaveAnotherMember(t *testing.T) {
	const withhold = "5s for 20s WithholdEvents(alpha/watched); "
	for text, want := range map[string]bool{
		"cluster alpha 3; " + withhold:                                                                  true,
		"cluster alpha 1; " + withhold:                                                                  false,
		"cluster alpha 1; 5s for 20s SilenceWatch(alpha/m1)":                                            false,
		"cluster alpha 3; " + withhold + "10s for 5s SilenceWatch(alpha/m2)":                            false,
		"cluster alpha 3; " + withhold + "30s for 5s SilenceWatch(alpha/m2)":                            true,
		"cluster alpha 3; " + withhold + "10s for 5s Refuse(alpha/m2)":                                  true,
		"cluster alpha 3; " + withhold + "10s for 5s Refuse(alpha/m2); 10s for 5s Kill(alpha/follower)": false,
		"cluster alpha 3; 1s RemoveMember(alpha/m3); " + withhold + "10s for 5s Refuse(alpha/m2)":       false,
		"cluster alpha 3; cluster beta 1; " + withhold + "10s for 5s Kill(beta/m1)":                     true,
	} {
		s, err := Parse(text)
		require.NoError(t, err)
		require.Equal(t, want, leavesAnotherMember(s), text)
	}

	for _, s := range drawSchedules(300) {
		require.True(t, leavesAnotherMember(s), s.String())
	}
}
