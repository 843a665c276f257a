package failover

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// play runs one round for each letter: "a" is an answer within the round, "e" an error, "r" a refusal, and "." no end of the probe yet.
func play(rounds string) *health {
	results := map[rune]result{'a': {answered: true}, 'e': {}, 'r': {refused: true}}
	h := new(health)
	for i, letter := range rounds {
		if now := round(i + 1); h.due(now) {
			h.beginProbe(now)
		}
		if r, ends := results[letter]; ends && h.probing {
			h.endProbe(r)
		}
	}
	return h
}

func TestOvertakingNeedsThreeAnswersDuringWait(t *testing.T) {
	for name, c := range map[string]struct {
		good, bad string
		want      bool
	}{
		"a hung member":                    {"aaaaa", "aa...", true},
		"after two answers":                {"aaaa", "aa..", false},
		"a member that only fails":         {"aaaaa", "aaeee", true},
		"a learner":                        {"aaa", "rrr", true},
		"a late answer":                    {"aaaaa", "aa..a", false},
		"an election":                      {"aaeeaaa", "aaeeeaa", false},
		"the end of an outage":             {"aa.....a", "aa......", false},
		"an outage that one member stays":  {"aa.....aaa", "aa........", true},
		"an error between the answers":     {"aaaeaa", "a.....", false},
		"an overloaded cluster":            {"..a..a..a", "...a...a.", false},
		"an answer to a probe from before": {"a.aaa", "aa...", false},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, play(c.good).overtakes(play(c.bad)))
		})
	}
}

func TestAnotherClusterOvertakesNothing(t *testing.T) {
	good := play("aaaa")
	bad := play("a...")
	good.clusterID = 1
	require.True(t, good.overtakes(bad), "its cluster is unknown")

	bad.clusterID = 2
	require.False(t, good.overtakes(bad))
}

func TestAvoidedConnectionNeedsThreeAnswers(t *testing.T) {
	h := play("aaa")
	h.avoid()
	h.disconnect()
	for now := round(4); now <= 6; now++ {
		require.True(t, h.avoided)
		h.beginProbe(now)
		h.endProbe(result{answered: true})
	}
	require.False(t, h.avoided)
}

func TestRefusedProbesBecomeRare(t *testing.T) {
	require.True(t, play("rrrr").due(5))
	require.True(t, play("rrrrar").due(7))

	h := play("rrrrr")
	require.False(t, h.due(34))
	require.True(t, h.due(35))
}

func TestSpareIsDueOnlyIfAllConnectionsWait(t *testing.T) {
	var trials trials
	stuck := play("a...")
	require.True(t, trials.due(4, []*health{stuck, stuck}, nil))
	require.True(t, trials.due(4, []*health{stuck}, play("..")), "in place of one that does not answer")

	require.False(t, trials.due(3, []*health{play("a..")}, nil), "an election")
	require.False(t, trials.due(4, []*health{stuck, play("aaaa")}, nil), "another endpoint works")
	require.False(t, trials.due(4, nil, nil), "gRPC is dialing already")
	require.False(t, trials.due(4, []*health{stuck}, play("a")), "the spare one answers")
}

func TestOutageCausesFewDials(t *testing.T) {
	var trials trials
	var dials []round
	for now := round(1); now <= 180; now++ {
		if trials.due(now, []*health{{waitingSince: 1}}, nil) {
			trials.begin(now)
			dials = append(dials, now)
		}
	}
	require.Equal(t, []round{3, 5, 8, 12, 18, 26, 37, 51, 69, 92, 121, 151}, dials)

	trials.begin(300)
	require.Equal(t, firstTrial, trials.length, "the next outage")
}
