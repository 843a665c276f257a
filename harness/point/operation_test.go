package point

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/require"
)

// period is a set of terms that is enabled and healed at the given seconds.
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
	// In each row, one operation arrives at second 1.
	for name, test := range map[string]struct {
		point   Name
		periods []period
		want    Kind
		at      time.Duration
	}{
		"a short hang does not end a long delay":       {WatchEvent, []period{{`return("20s")`, 0, never}, {hang, 5, 6}}, Pass, 21},
		"a longer delay extends a running delay":       {WatchEvent, []period{{short, 0, never}, {long, 5, never}}, Pass, 13},
		"the shorter delay outlasts the longer's heal": {WatchEvent, []period{{short, 0, never}, {long, 0, 5}}, Pass, 9},
		"a delay that has passed is not repeated":      {WatchEvent, []period{{`return("2s")`, 0, never}, {hang, 0, 10}}, Pass, 10},
		"terms that never apply keep a delay":          {WatchEvent, []period{{short, 0, never}, {"0%" + drop, 0, never}}, Pass, 9},
		"a short drop does not release a hang":         {WatchEvent, []period{{hang, 0, 20}, {drop, 5, 6}}, Pass, 20},
		"a drop waits for the hang":                    {Unary("Put"), []period{{hang, 0, 20}, {drop, 5, never}}, Drop, 20},
		"a hang does not save what was dropped":        {Unary("Put"), []period{{drop, 0, 5}, {hang, 0, 20}}, Drop, 20},
		"a failed request waits for the hang":          {Unary("Put"), []period{{hang, 0, 20}, {fail, 5, never}}, Fail, 20},
		"a hang does not save what has failed":         {Unary("Put"), []period{{hang, 0, 20}, {fail, 0, 5}}, Fail, 20},
		"a failure that came and went has no effect":   {Unary("Put"), []period{{hang, 0, 20}, {fail, 5, 6}}, Pass, 20},
		"a failed request is not carried out":          {Unary("Put"), []period{{fail, 0, 20}, {drop, 0, 20}}, Fail, 1},
		"a reset ends a hang with the connection":      {ClientRead, []period{{hang, 0, 20}, {reset, 5, 6}}, Reset, 5},
		"a failed log ends a hang with the member":     {WALSave, []period{{hang, 0, 20}, {fail, 5, 6}}, Fail, 5},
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
				time.Sleep(never * time.Second) // lets the goroutines end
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
		require.NoError(t, b.awaitFlow(nil, p))
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestQueuedOperationMeetsLaterTerms(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		enable(t, b, p, `return("1s")`)
		queued := b.arrive(time.Now(), p)
		time.Sleep(time.Minute)
		enable(t, b, p, `return("drop")`)
		require.Equal(t, Drop, queued.Wait(nil))
	})
}
