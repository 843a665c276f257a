package point

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/require"
)

const poll = 50 * time.Millisecond

// path returns the path of a failpoint that only the calling test uses. Tests cannot share one, because package failpoint keeps a channel
// for each failpoint, and synctest forbids using a channel from another test's bubble.
func path(t *testing.T, b *Board) Path {
	return b.Path("alpha", strings.ReplaceAll(t.Name(), "/", "_"), WALSave)
}

// inBubble runs a test in virtual time, with a new Board and a failpoint of its own. The test fails if a failpoint is set to a value that
// the Board cannot parse.
func inBubble(t *testing.T, test func(t *testing.T, b *Board, p Path)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := NewBoard(poll, func(p Path, err error) { t.Errorf("%s: %v", p, err) })
		defer b.Close()
		test(t, b, path(t, b))
	})
}

func enable(t *testing.T, b *Board, p Path, terms string) *Thrown {
	t.Helper()
	enabled, err := b.Throw(p, terms)
	if err != nil {
		t.Fatal(err)
	}
	return enabled
}

func expectDecision(t *testing.T, b *Board, p Path, want Kind) {
	t.Helper()
	if got := b.Decide(p); got.Kind != want {
		t.Errorf("decided to %v, want %v", got.Kind, want)
	}
}

func TestHealLeavesTheOtherTerms(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		expectDecision(t, b, p, Pass)
		drop := enable(t, b, p, `return("drop")`)
		refuse := enable(t, b, p, `return("refuse")`)
		reset := enable(t, b, p, `return("reset")`)
		expectDecision(t, b, p, Reset)
		refuse.Heal() // healing the middle one of the three faults leaves the reset in effect
		expectDecision(t, b, p, Reset)
		reset.Heal()
		expectDecision(t, b, p, Drop)
		reset.Heal() // a second heal does nothing
		expectDecision(t, b, p, Drop)
		drop.Heal()
		expectDecision(t, b, p, Pass)
		if b.On(p) {
			t.Error("the switch is on with everything healed")
		}
	})
}

// An operation that waits at a hang must keep waiting when a delay on the same failpoint starts or ends.
func TestStricterTermsWin(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		short := enable(t, b, p, `return("10ms")`)
		hang := enable(t, b, p, `return("hang")`)
		passed := make(chan Kind, 1)
		go func() { passed <- b.Pass(nil, p) }()
		synctest.Wait()
		long := enable(t, b, p, `return("1h")`)
		short.Heal()
		expectDecision(t, b, p, Hang)
		synctest.Wait()
		if len(passed) > 0 {
			t.Fatal("let go by a delay, with a hang in force")
		}
		hang.Heal()
		<-passed
		enable(t, b, p, `return("1s")`)
		if d := b.Decide(p); d.Delay != time.Hour {
			t.Errorf("a delay of %v is in force, want the longest", d.Delay)
		}
		long.Heal()
		if d := b.Decide(p); d.Delay != time.Second {
			t.Errorf("a delay of %v is in force, want the one that is left", d.Delay)
		}
	})
}

// A simulated disk or link calls Board.On for every operation, and nearly all failpoints are disabled, so that call must be cheap.
func TestDisabledSwitchAllocatesNoStack(t *testing.T) {
	b := NewBoard(poll, nil)
	defer b.Close()
	p := path(t, b)
	if n := testing.AllocsPerRun(100, func() { b.On(p) }); n > 1 {
		t.Errorf("%v allocations, want at most the list of those that are on", n)
	}
}

func TestPointsAreIndependent(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		enable(t, b, p, `return("drop")`)
		expectDecision(t, b, b.Path("alpha", "m1", PeerSend("m2")), Pass)
		expectDecision(t, b, b.Path("beta", t.Name(), WALSave), Pass)
	})
}

func TestHealRestoresExternalTerms(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		if err := failpoint.Enable(string(p), `return("drop")`); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = failpoint.Disable(string(p)) }()
		first, second := enable(t, b, p, `return("reset")`), enable(t, b, p, `return("refuse")`)
		second.Heal()
		first.Heal()
		expectDecision(t, b, p, Drop)
		delay := enable(t, b, p, `return("1s")`)
		require.Equal(t, Drop, b.Pass(nil, p), "a delay has switched the external terms off")
		delay.Heal()
		expectDecision(t, b, p, Drop)
		enable(t, b, p, `return("reset")`)
		b.Close()
		if terms, err := failpoint.Status(string(p)); err != nil || terms != `return("drop")` {
			t.Errorf("after the board's end the switch says %q (%v)", terms, err)
		}
	})
}

func TestHangReleaseConditions(t *testing.T) {
	for name, test := range map[string]struct {
		release func(t *testing.T, b *Board, p Path, hang *Thrown, done chan struct{})
		// within is how long the operation may keep waiting after release is called.
		within time.Duration
		want   Kind
	}{
		"the operation passes at once when the hang is healed": {
			release: func(_ *testing.T, _ *Board, _ Path, hang *Thrown, _ chan struct{}) { hang.Heal() },
			want:    Pass,
		},
		"the operation passes within a poll when the failpoint is disabled externally": {
			release: func(t *testing.T, _ *Board, p Path, _ *Thrown, _ chan struct{}) {
				if err := failpoint.Disable(string(p)); err != nil {
					t.Error(err)
				}
			},
			within: poll, want: Pass,
		},
		"the operation is dropped within a poll when the failpoint is externally set to drop": {
			release: func(t *testing.T, _ *Board, p Path, _ *Thrown, _ chan struct{}) {
				if err := failpoint.Enable(string(p), `return("drop")`); err != nil {
					t.Error(err)
				}
			},
			within: poll, want: Drop,
		},
		"the operation is abandoned at once when its caller gives up": {
			release: func(_ *testing.T, _ *Board, _ Path, _ *Thrown, done chan struct{}) { close(done) },
			want:    Abandoned,
		},
		"the operation passes at once when the Board is closed": {
			release: func(_ *testing.T, b *Board, _ Path, _ *Thrown, _ chan struct{}) { b.Close() },
			want:    Pass,
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *Board, p Path) {
				hang, done := enable(t, b, p, `return("hang")`), make(chan struct{})
				began, kinds := time.Now(), make(chan Kind, 1)
				go func() { kinds <- b.Pass(done, p) }()
				// Release the hang between two of the Board's polls, so that a release that is noticed only by polling shows up as late.
				<-time.After(time.Second + 5*poll/2)
				select {
				case kind := <-kinds:
					t.Fatalf("let go to %v before it was released", kind)
				default:
				}
				test.release(t, b, p, hang, done)
				kind := <-kinds
				if late := time.Since(began) - time.Second - 5*poll/2; late > test.within || test.within == 0 && late != 0 {
					t.Errorf("let go %v after it was released, want %v at most", late, test.within)
				}
				if kind != test.want {
					t.Errorf("let go to %v, want %v", kind, test.want)
				}
			})
		})
	}
}

func TestOverlappingHangsHealSeparately(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		first := enable(t, b, p, `return("hang")`)
		kinds := make(chan Kind, 1)
		go func() { kinds <- b.Pass(nil, p) }()
		second := enable(t, b, p, `return("hang")`)
		synctest.Wait()
		first.Heal()
		synctest.Wait()
		if len(kinds) > 0 {
			t.Fatal("let go with a hang in force")
		}
		second.Heal()
		if kind := <-kinds; kind != Pass {
			t.Errorf("let go to %v, want pass", kind)
		}
	})
}

func TestDelayEndsOnTimeOrHeal(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		for terms, want := range map[string]time.Duration{
			`return(250)`:     250 * time.Millisecond,
			`return(0)`:       0,
			`return("1m30s")`: 90 * time.Second,
			`return("10us")`:  10 * time.Microsecond,
		} {
			delay := enable(t, b, p, terms)
			began := time.Now()
			if kind := b.Pass(nil, p); kind != Pass || time.Since(began) != want {
				t.Errorf("%s: %v after %v, want pass after %v", terms, kind, time.Since(began), want)
			}
			delay.Heal()
		}

		delay := enable(t, b, p, `return("1h")`)
		time.AfterFunc(time.Second, delay.Heal)
		began := time.Now()
		if kind := b.Pass(nil, p); kind != Pass || time.Since(began) != time.Second {
			t.Errorf("healed after 1s: %v after %v", kind, time.Since(began))
		}

		enable(t, b, p, `return("1h")`)
		done := make(chan struct{})
		close(done)
		if kind := b.Pass(done, p); kind != Abandoned {
			t.Errorf("its caller is done: %v, want abandoned", kind)
		}
	})
}

func TestHangExtendsRunningDelay(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		defer enable(t, b, p, `return("1s")`).Heal()
		passed := make(chan Kind, 1)
		go func() { passed <- b.Pass(nil, p) }()
		synctest.Wait()
		hang := enable(t, b, p, `return("hang")`)
		<-time.After(time.Minute)
		if len(passed) > 0 {
			t.Fatal("let go when the hang began")
		}
		hang.Heal()
		if kind := <-passed; kind != Pass {
			t.Errorf("let go to %v, want pass", kind)
		}
	})
}

func TestPassReturnsNonBlockingKinds(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		began := time.Now()
		for _, kind := range []Kind{Drop, Refuse, Reset} {
			enabled := enable(t, b, p, Decision{Kind: kind}.Terms())
			if got := b.Pass(nil, p); got != kind {
				t.Errorf("%v is passed on as %v", kind, got)
			}
			enabled.Heal()
		}
		if time.Since(began) != 0 {
			t.Errorf("it took %v", time.Since(began))
		}
	})
}

func TestOnlyDecideConsumesCounts(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		enable(t, b, p, `2*return("drop")`)
		if !b.On(p) || b.Stops(p) {
			t.Error("the switch should be on, and not stop all that passes")
		}
		expectDecision(t, b, p, Drop)
		expectDecision(t, b, p, Drop)
		expectDecision(t, b, p, Pass)

		enable(t, b, p, `1*return("refuse")->1*return(5)->return("reset")`)
		for _, want := range []Kind{Refuse, Delay, Reset, Reset} {
			expectDecision(t, b, p, want)
		}
	})
}

func TestProbabilitiesAreDrawnEachTime(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		hits := func(terms string) int {
			defer enable(t, b, p, terms).Heal()
			n := 0
			for range 400 {
				if b.Decide(p).Kind == Drop {
					n++
				}
			}
			return n
		}
		if n := hits(`100%return("drop")`); n != 400 {
			t.Errorf("100%% struck %d times of 400", n)
		}
		if n := hits(`0%return("drop")`); n != 0 {
			t.Errorf("0%% struck %d times of 400", n)
		}
		// About 200 of the 400 operations are dropped. 80 and 320 are twelve standard deviations away, so chance cannot fail the test.
		if n := hits(`50%return("drop")`); n < 80 || n > 320 {
			t.Errorf("50%% struck %d times of 400", n)
		}
	})
}

func TestStopsOnlyForHangAndDrop(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		for terms, want := range map[string]bool{
			`return("hang")`: true, `return("drop")`: true, `return(100)`: false, `return("refuse")`: false, `return("reset")`: false,
		} {
			enabled := enable(t, b, p, terms)
			if b.Stops(p) != want {
				t.Errorf("%s stops is %v, want %v", terms, !want, want)
			}
			enabled.Heal()
		}
		if b.Stops(p) || b.On(p) {
			t.Error("a switch that is off stops nothing")
		}
	})
}

func TestThrowRejectsInvalidTerms(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		for _, terms := range []string{
			`sleep(100)`, `pause`, `panic`, `print("x")`, `2*return("drop")->pause`, `break`, `retrun("drop")`,
			`30return("drop")`, `return("dorp")`,
		} {
			enabled, err := b.Throw(p, terms)
			if err == nil {
				enabled.Heal()
				t.Errorf("terms %q were taken", terms)
				continue
			}
			if !strings.Contains(err.Error(), string(p)) {
				t.Errorf("the error does not name the point: %v", err)
			}
			expectDecision(t, b, p, Pass)
		}
	})
}

func TestUnknownValuesAreReportedAndPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports []string
		b := NewBoard(poll, func(p Path, err error) { reports = append(reports, err.Error()) })
		defer b.Close()
		p := path(t, b)
		for _, terms := range []string{`return("dorp")`, `return("-5s")`, `return()`} {
			reports = nil
			require.NoError(t, failpoint.Enable(string(p), terms))
			if kind := b.Pass(nil, p); kind != Pass {
				t.Errorf("%s means %v, want pass", terms, kind)
			}
			require.NoError(t, failpoint.Disable(string(p)))
			if len(reports) != 1 || !strings.Contains(reports[0], string(p)) || !strings.Contains(reports[0], "cannot read") {
				t.Errorf("%s is reported as %q", terms, reports)
			}
		}
		quiet := NewBoard(poll, nil)
		p = path(t, quiet)
		require.NoError(t, failpoint.Enable(string(p), `return("dorp")`))
		expectDecision(t, quiet, p, Pass)
		require.NoError(t, failpoint.Disable(string(p)))
		quiet.Close()
	})
}

func TestAwaitOnAndOff(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		never := make(chan struct{})
		since := func(await func() error) time.Duration {
			t.Helper()
			began := time.Now()
			if err := await(); err != nil {
				t.Error(err)
			}
			return time.Since(began)
		}
		time.AfterFunc(time.Second, func() { enable(t, b, p, `return("drop")`) })
		if took := since(func() error { return b.AwaitOn(never, p) }); took != time.Second {
			t.Errorf("on after %v, want 1s", took)
		}
		require.NoError(t, failpoint.Disable(string(p)))
		done := make(chan struct{})
		time.AfterFunc(time.Second, func() { close(done) })
		if err := b.AwaitOn(done, p); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("AwaitOn says %v, want %v", err, io.ErrClosedPipe)
		}
	})
}

// An embedded member's disk and apply loop wait on the Board for as long as the member runs, even after the Board is closed. That wait must
// block, and must not become a busy loop.
func TestWaitOnClosedBoardDoesNotSpin(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		b.Close()
		done := make(chan struct{})
		time.AfterFunc(poll/2, func() { close(done) })

		looks := 0
		err := b.await(done, func() bool {
			looks++
			return looks > 100
		})
		require.Equal(t, 1, looks)
		require.ErrorIs(t, err, io.ErrClosedPipe)
	})
}

func TestClosedBoardPassesEverything(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		enabled := enable(t, b, p, `return("hang")`)
		b.Close()
		if _, err := failpoint.Status(string(p)); err == nil {
			t.Error("the switch is still on in failpoint's registry")
		}
		if _, err := b.Throw(p, `return("drop")`); !errors.Is(err, errClosed) {
			t.Errorf("Throw after Close says %v, want %v", err, errClosed)
		}
		enabled.Heal()
		if err := failpoint.Enable(string(p), `return("drop")`); err != nil {
			t.Fatal(err)
		}
		expectDecision(t, b, p, Pass)
		if b.On(p) {
			t.Error("a switch is on for a closed board")
		}
		require.NoError(t, b.Hold(nil, p, Decision{Kind: Hang}), "a closed board holds nothing")
		if err := failpoint.Disable(string(p)); err != nil {
			t.Error(err)
		}
		b.Close()
	})
}

func TestBoardConcurrentUse(t *testing.T) {
	inBubble(t, func(t *testing.T, b *Board, p Path) {
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for range 50 {
					enabled, err := b.Throw(p, `return("hang")`)
					if err != nil {
						t.Error(err)
						return
					}
					<-time.After(poll)
					enabled.Heal()
				}
			})
			all.Go(func() {
				for range 50 {
					if kind := b.Pass(nil, p); kind != Pass {
						t.Errorf("let go to %v", kind)
					}
					<-time.After(poll / 2)
				}
			})
		}
		all.Wait()
		expectDecision(t, b, p, Pass)
	})
}

func TestJitterFollowsTheSeed(t *testing.T) {
	const path = "stormwatch/jitter"
	draws := func(seed uint64) (drawn []time.Duration) {
		b := NewBoard(poll, nil)
		defer b.Close()
		b.Seed(seed)
		enabled, err := b.Throw(path, Decision{Kind: Delay, Delay: time.Second, Jitter: time.Millisecond}.Terms())
		require.NoError(t, err)
		defer enabled.Heal()
		for range 100 {
			d := b.Decide(path)
			require.Equal(t, Decision{Kind: Delay, Delay: d.Delay}, d)
			require.LessOrEqual(t, time.Second, d.Delay)
			require.LessOrEqual(t, d.Delay, time.Second+time.Millisecond)
			drawn = append(drawn, d.Delay)
		}
		return drawn
	}
	require.Equal(t, draws(1), draws(1))
	require.NotEqual(t, draws(1), draws(2))
	require.Greater(t, slices.Max(draws(1))-slices.Min(draws(1)), time.Millisecond/2)
}
