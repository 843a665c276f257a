package point

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/require"
)

// period is a setting of a failpoint, such as return("hang"), that is enabled at second from and healed at second to.
type period struct {
	terms    string
	from, to time.Duration
}

func TestOverlappingTermsApplyTogether(t *testing.T) {
	const (
		hang, drop, fail, reset = `return("hang")`, `return("drop")`, `return("fail")`, `return("reset")`
		short, long             = `return("8s")`, `return("12s")`
		never                   = 1000
	)
	// In each row, one operation reaches the failpoint at second 1. want is what happens to the operation, and at is the second at which
	// that happens.
	for name, test := range map[string]struct {
		point   Name
		periods []period
		want    Kind
		at      time.Duration
	}{
		"a short hang does not end a long delay": {
			WatchEvent, []period{{`return("20s")`, 0, never}, {hang, 5, 6}}, Pass, 21,
		},
		"a longer delay extends a running delay": {
			WatchEvent, []period{{short, 0, never}, {long, 5, never}}, Pass, 13,
		},
		"a short delay still applies after a longer one is healed": {
			WatchEvent, []period{{short, 0, never}, {long, 0, 5}}, Pass, 9,
		},
		"a delay that elapsed during a hang is not repeated after the hang": {
			WatchEvent, []period{{`return("2s")`, 0, never}, {hang, 0, 10}}, Pass, 10,
		},
		"a drop with a probability of zero does not cancel a delay": {
			WatchEvent, []period{{short, 0, never}, {"0%" + drop, 0, never}}, Pass, 9,
		},
		"a short drop does not release a hang": {
			WatchEvent, []period{{hang, 0, 20}, {drop, 5, 6}}, Pass, 20,
		},
		"a drop that starts during a hang takes effect when the hang ends": {
			Unary("Put"), []period{{hang, 0, 20}, {drop, 5, never}}, Drop, 20,
		},
		"a request stays dropped when the drop is healed during a hang": {
			Unary("Put"), []period{{drop, 0, 5}, {hang, 0, 20}}, Drop, 20,
		},
		"a failure that starts during a hang takes effect when the hang ends": {
			Unary("Put"), []period{{hang, 0, 20}, {fail, 5, never}}, Fail, 20,
		},
		"a request still fails when the failure is healed during a hang": {
			Unary("Put"), []period{{hang, 0, 20}, {fail, 0, 5}}, Fail, 20,
		},
		"a request passes when a failure starts and ends while the request hangs": {
			Unary("Put"), []period{{hang, 0, 20}, {fail, 5, 6}}, Pass, 20,
		},
		"a request fails at once when a failure and a drop are both active": {
			Unary("Put"), []period{{fail, 0, 20}, {drop, 0, 20}}, Fail, 1,
		},
		"a reset of the connection ends a hung read at once": {
			ClientRead, []period{{hang, 0, 20}, {reset, 5, 6}}, Reset, 5,
		},
		"a disk failure ends a hung save of the raft log at once": {
			WALSave, []period{{hang, 0, 20}, {fail, 5, 6}}, Fail, 5,
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *Board, _ Path) {
				p, origin := b.Path("alpha", "overlap", test.point), time.Now()
				for _, one := range test.periods {
					go func() {
						time.Sleep(one.from * time.Second)
						thrown := enable(t, b, p, one.terms)
						time.Sleep((one.to - one.from) * time.Second)
						thrown.Heal()
					}()
				}

				time.Sleep(time.Second)
				require.Equal(t, test.want, b.Pass(nil, p))
				require.Equal(t, test.at*time.Second, time.Since(origin))
				// Wait until the goroutines above have healed their faults and ended.
				time.Sleep(never * time.Second)
			})
		})
	}
}

func TestJitterDoesNotShortenAnotherDelay(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		enable(t, b, p, `return("3s")`)
		enable(t, b, p, `return("100ms+3s")`)
		for range 20 {
			began := time.Now()
			b.Pass(nil, p)
			require.GreaterOrEqual(t, time.Since(began), 3*time.Second)
		}
	})
}

func TestAnotherFaultDoesNotRenewACount(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		enable(t, b, p, `1*return("drop")`)
		require.Equal(t, Drop, b.Pass(nil, p))
		enable(t, b, p, `return("hang")`).Heal()
		require.Equal(t, Pass, b.Pass(nil, p))
	})
}

func TestWaitingUsesACountOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		require.NoError(t, failpoint.Enable(string(p), `2*return("1s")`))
		defer func() { _ = failpoint.Disable(string(p)) }()
		began := time.Now()
		for range 3 {
			b.Pass(nil, p)
		}
		require.Equal(t, 2*time.Second, time.Since(began))
	})
}

func TestHealBetweenDecideAndHoldIsNotLost(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		delay := enable(t, b, p, `return("1h")`)
		decision := b.Decide(p)
		delay.Heal()
		began := time.Now()
		require.NoError(t, b.Hold(nil, p, decision))
		require.Zero(t, time.Since(began))
	})
}

func TestExternalDisableEndsARunningDelay(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		require.NoError(t, failpoint.Enable(string(p), `return("1h")`))
		time.AfterFunc(time.Second, func() { _ = failpoint.Disable(string(p)) })
		began := time.Now()
		require.Equal(t, Pass, b.Pass(nil, p))
		require.LessOrEqual(t, time.Since(began), time.Second+poll)
	})
}

func TestDelayDoesNotEndAnExternalHang(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		require.NoError(t, failpoint.Enable(string(p), `return("hang")`))
		passed := make(chan Kind, 1)
		go func() { passed <- b.Pass(nil, p) }()
		synctest.Wait()

		delay := enable(t, b, p, `return("1s")`)
		time.Sleep(time.Minute)
		delay.Heal()
		time.Sleep(time.Minute)
		require.Empty(t, passed)

		require.NoError(t, failpoint.Disable(string(p)))
		require.Equal(t, Pass, <-passed)
	})
}

func TestFlowResumesUnderADelay(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		enable(t, b, p, `return("10ms")`)
		time.AfterFunc(time.Second, enable(t, b, p, `return("drop")`).Heal)
		began := time.Now()
		require.NoError(t, b.AwaitFlow(nil, p))
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestQueuedOperationMeetsLaterTerms(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		untouched := b.Arrive(time.Now(), p)
		enable(t, b, p, `return("1s")`)
		delayed := b.Arrive(time.Now(), p)
		time.Sleep(time.Minute)
		enable(t, b, p, `return("drop")`)
		require.Equal(t, Drop, delayed.Wait(nil))
		require.Equal(t, Drop, untouched.Wait(nil))
	})
}

func TestOperationPrecedesTermsOfTheSameInstant(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		earlier := b.Arrive(time.Now(), p)
		enable(t, b, p, `return("drop")`)
		require.Equal(t, Pass, earlier.Wait(nil))
	})
}
