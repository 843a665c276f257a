package failover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// play runs one round for each letter: "a" is an answer within the round, "e" an error, "r" a refusal, and "." no end of the probe yet.
func play(rounds string) *health {
	results := map[rune]result{'a': {answered: true}, 'e': {}, 'r': {refused: true}}
	h := new(health)
	for i, letter := range rounds {
		if now := round(i + 1); h.due(now, true) {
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

	bad.removed = true
	require.False(t, good.overtakes(bad), "the new endpoints may be those of another")

	bad.clusterID = 1
	require.True(t, good.overtakes(bad))

	bad.clusterID = 2
	require.False(t, good.overtakes(bad))
}

func TestLaterTermShowsMissedElection(t *testing.T) {
	answered := func(clusterID, term uint64) *health {
		h := new(health)
		h.endProbe(result{answered: true, clusterID: clusterID, term: term})
		return h
	}
	former := answered(1, 2)
	require.False(t, former.missedElection(answered(1, 2)))
	require.False(t, former.missedElection(answered(9, 3)), "another cluster")
	require.True(t, new(health).missedElection(answered(1, 3)), "it has never answered")

	former.endProbe(result{answered: true, refused: true})
	former.disconnect()
	require.True(t, former.missedElection(answered(1, 3)))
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
	require.True(t, play("rrrr").due(5, false))
	require.True(t, play("rrrrar").due(7, false))

	h := play("rrrrr")
	require.False(t, h.due(34, true))
	require.True(t, h.due(35, true))
}

func TestBadMemberIsProbedRarelyUnlessNeeded(t *testing.T) {
	bad := play("a...e")
	require.True(t, bad.due(6, false), "it is not avoided yet")

	bad.avoid()
	require.False(t, bad.due(31, needAlternative([]*health{bad, play("a")})))
	require.True(t, bad.due(32, false))
	require.True(t, bad.due(6, needAlternative([]*health{bad, play("a.")})))
}

func TestOnlyStuckCallsMove(t *testing.T) {
	require.False(t, activity{}.stays(), "a silent watch")
	require.False(t, activity{bytes: 1 << 20, gotMessage: true}.stays(), "a busy watch")
	require.False(t, activity{renews: true, unanswered: true}.stays(), "a renewal without an answer")

	require.True(t, activity{bytes: 1 << 20}.stays(), "a large response")
	require.True(t, activity{renews: true}.stays(), "between two renewals")
	require.True(t, activity{renews: true, unanswered: true, gotMessage: true}.stays(), "renewals that work")
}

func TestPingsAreNoLargeResponse(t *testing.T) {
	const pings = 360 * 39 // one every 10 s, with TLS
	require.False(t, activity{bytes: pings - upkeep(0, time.Hour)}.stays())
	require.True(t, activity{bytes: 1<<20 - upkeep(0, time.Hour)}.stays())
}

func TestLateAnswersDoNotExtendHold(t *testing.T) {
	h := play("a...")
	h.avoid()
	h.endProbe(result{answered: true})
	h.beginProbe(20)
	h.avoid()

	require.False(t, h.holdExpired(100, 31))
	require.True(t, h.holdExpired(100, 32))
	require.False(t, h.holdExpired(5, 32), "a stream that has come later")
}

func TestRedialCausesNoExtraProbe(t *testing.T) {
	h := play("e")
	h.disconnect()
	require.False(t, h.due(1, true))
	require.True(t, h.due(2, true))
}
