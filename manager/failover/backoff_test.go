package failover

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSpareIsDueOnlyIfAllConnectionsWait(t *testing.T) {
	var trials trials
	stuck := play("a...")
	require.True(t, trials.due(4, []*health{stuck, stuck}, nil))
	require.True(t, trials.due(4, []*health{stuck}, play("..")), "in place of one that does not answer")

	require.True(t, trials.due(4, []*health{stuck}, play("aaa")), "in place of one that answers, but was not promoted")

	require.False(t, trials.due(3, []*health{play("a..")}, nil), "an election")
	require.False(t, trials.due(4, []*health{stuck, play("aaaa")}, nil), "another endpoint works")
	require.False(t, trials.due(4, nil, nil), "all dials are refused")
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

func TestDialsBackOffUntilPromotionHasSettled(t *testing.T) {
	var trials trials
	trials.begin(3)
	trials.promoted = 5
	trials.answer(6, 10)
	trials.begin(9)
	require.Greater(t, trials.length, firstTrial)

	trials.promoted = 11
	trials.answer(21, 10)
	trials.begin(24)
	require.Equal(t, firstTrial, trials.length)
}

func TestSeriesOfWatchMovesSlowsDown(t *testing.T) {
	moves := watchMoves{settle: 10}
	// stall simulates a member that stops answering probes the given number of rounds after the watches last moved. It returns how many
	// probe rounds pass until the watches may move to another member.
	stall := func(after round) round {
		began := moves.last + after
		now := began + proof - 1
		for !moves.allows(began, now) {
			now++
		}
		moves.record(began, now)
		require.True(t, moves.allows(began, now), "another stream of that member")
		moves.record(began, now)
		return now - began + 1
	}

	require.Equal(t, []round{3, 3, 9, 27, 81}, []round{stall(1), stall(1), stall(0), stall(10), stall(1)})
	require.Equal(t, []round{3, 3}, []round{stall(11), stall(1)}, "a new series")
}

func TestLoginsLetUnusedClientGoIdle(t *testing.T) {
	var l logins
	l.use(5)
	require.True(t, l.due(20, time.Minute))

	l.running = true
	l.use(20)
	l.running = false
	require.False(t, l.due(35, time.Minute))

	l.use(36)
	require.True(t, l.due(37, time.Minute))
}

func TestFailedServerChecksBackOff(t *testing.T) {
	var s server
	var checks []round
	for now := round(1); now < 100; now++ {
		if s.checkDue(now) {
			checks = append(checks, now)
			s.endCheck(now, false, io.EOF)
		}
	}
	require.Equal(t, []round{1, 2, 5, 12, 27, 57, 87}, checks)
}
