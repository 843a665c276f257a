package bound

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The expected numbers were worked out by hand, for a manager that watches two prefixes in a cluster of three members.
func TestBudgetsFollowFromTheTiming(t *testing.T) {
	timing := Production()
	b := Budgets{Bounds: Bounds{Timing: timing}, Members: 3, Keys: 2, Streams: 1}
	require.Equal(t, 3*time.Second, b.Window())
	require.Equal(t, 2, b.runsPerWindow(3*time.Second), "at the beginning and at the end")
	require.Equal(t, 4, b.runsPerWindow(time.Second))
	require.Equal(t, 0, b.runsPerWindow(0), "never")
	require.Equal(t, 7, b.attempts(), "five pauses double from 100 ms to 3 s; then there are two attempts")
	require.Equal(t, 6, b.Dials(true))
	require.Equal(t, 21, b.Dials(false))
	require.Equal(t, 14, b.Watches(true))
	require.Equal(t, 42, b.Watches(false), "each attempt goes from member to member")
	require.Equal(t, 2*3*7, b.Requests(true), "two at each turn to the two keys, and to the rest")
	require.Equal(t, 2*3*21+3*120, b.Requests(false), "clientv3 repeats each of the three every 25 ms")

	b.Faults = 1
	require.Equal(t, 21, b.Dials(false), "one fault is what is allowed for anyway")
	b.Faults = 3
	require.Equal(t, 3*(3*5+2), b.Dials(false), "the pauses are short again after each fault")
	b.Faults = 0

	b.Clients = 2
	require.Equal(t, 42, b.Dials(false), "the old client and the new one")
	require.Equal(t, 84, b.Watches(false))
	require.Equal(t, 4*3*21+2*3*120, b.Requests(false))
	b.Clients = 0

	b.Locks = 2
	require.Equal(t, 12, b.Dials(true), "with a further client")
	require.Equal(t, 42, b.Dials(false))
	require.Equal(t, 14+2*7, b.Watches(true), "one on each key that is waited for")
	require.Equal(t, 2*5*7, b.Requests(true), "as many for each thing as for a key")
	b.Locks = 0

	b.Streams = 2
	require.Equal(t, 28, b.Watches(true))
	require.Equal(t, 2*5*7, b.Requests(true))

	b.Streams, b.Updates = 1, 27
	require.Equal(t, 2*31, b.Watches(true), "one after each update, and at each probe")
	require.Equal(t, 2*3*31, b.Requests(true))
	b.Updates = 0
	b.Timing = timing.With(Manager{Poll: 50 * time.Millisecond})
	require.Equal(t, 2*3*61, b.Requests(true), "at each poll")
}

func TestBudgetsIncludeSlack(t *testing.T) {
	b := Bounds{Timing: Compressed()}
	require.Equal(t, time.Second, b.Window(), "no less than the seconds that are counted")
	require.Equal(t, 1+6, b.runsPerWindow(250*time.Millisecond))
	require.Equal(t, 4+4, Budgets{Bounds: b}.attempts())
	require.Equal(t, 3*time.Second, Bounds{Timing: Timing{Manager: Manager{BackoffCap: 2001 * time.Millisecond}}}.Window(), "whole seconds")
}

func TestDeadConnectionFollowsKeepalive(t *testing.T) {
	b := Bounds{Timing: Production()}
	require.Equal(t, 13*time.Second, b.DeadConnection())
	require.Equal(t, b.FaultEstimate(), b.CutOff(), "keepalive is faster than a probe")
	require.Equal(t, 13*time.Second, Production().With(Manager{}).KeepAlive, "a manager that names none has that of the engine")
	b.Timing = b.Timing.With(Manager{KeepAlive: 40 * time.Second})
	require.Equal(t, 40*time.Second, b.DeadConnection())
	b.Timing = Production().With(Manager{KeepAlive: time.Second, IdleTimeout: time.Minute})
	require.Equal(t, b.FaultEstimate(), b.CutOff())
	slow := Compressed()
	require.Equal(t, 13*time.Second+slow.Slack, Bounds{Timing: slow}.DeadConnection())
}

func TestLeaseLossAndTakeoverBounds(t *testing.T) {
	b := Bounds{Timing: Production()}
	require.Equal(t, b.Timing.Refresh+b.Attach()+b.DeliveryTime(), b.RevocationNotice(), "the refresh is rarer than a third of the TTL")
	b.Timing.Refresh = time.Second
	require.Equal(t, b.Timing.LeaseTTL/3+b.Attach()+b.DeliveryTime(), b.RevocationNotice())
	require.Equal(t, 90*time.Second+time.Second+b.Election()+500*time.Millisecond+time.Second+b.Attach()+b.DeliveryTime(), b.Takeover())
}
