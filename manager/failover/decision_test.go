package failover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// play returns the health of a connection after one probe round for each letter. "a" means that the probe is answered in that round, "e"
// that the probe fails, "r" that the server refuses the probe, and "." that the probe is still waiting.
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
		"leaves a hung member once another has answered three probes":                   {"aaaaa", "aa...", true},
		"stays on a hung member while another has answered only two probes":             {"aaaa", "aa..", false},
		"leaves a member whose probes fail once another has answered three":             {"aaaaa", "aaeee", true},
		"leaves a learner that refuses probes once another member has answered three":   {"aaa", "rrr", true},
		"stays on a member that answers its probe two rounds late":                      {"aaaaa", "aa..a", false},
		"stays on a member that recovers from an election one round after another":      {"aaeeaaa", "aaeeeaa", false},
		"stays on a silent member if another has answered only once since an outage":    {"aa.....a", "aa......", false},
		"leaves a silent member once another has answered three times since an outage":  {"aa.....aaa", "aa........", true},
		"stays on a hung member if an error interrupts the answers of the other member": {"aaaeaa", "a.....", false},
		"stays if both members take several rounds for each probe":                      {"..a..a..a", "...a...a.", false},
		"stays if one of the other member's three probes began before this member hung": {"a.aaa", "aa...", false},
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
	// pings is the size in bytes of an hour of keepalive pings: one every 10 s, each of 39 bytes with TLS.
	const pings = 360 * 39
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
