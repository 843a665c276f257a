package contract_test

import (
	"fmt"
	"math/rand"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// forgetsUnlock returns a registration that deadlocks if its first write fails, because it does not unlock its mutex. If floods is set, it
// also retries its second write without a pause.
func forgetsUnlock(floods bool) func(contract.Process) (func() error, error) {
	return func(p contract.Process) (func() error, error) {
		var mu sync.Mutex
		announce := func() error {
			mu.Lock()
			if _, err := p.Client.Put(p.Context, "/first", ""); err != nil {
				return err
			}
			mu.Unlock()
			return nil
		}
		for announce() != nil {
			time.Sleep(time.Second)
		}

		for floods && p.Context.Err() == nil {
			if _, err := p.Client.Put(p.Context, "/second", ""); err == nil {
				break
			}
		}
		return flawless.registration(p)
	}
}

func TestDeadlockHasItsOwnRow(t *testing.T) {
	testutil.Long(t)
	const variable = "STORMWATCH_TEST_KNOWN"
	const promises = "^(stops|recovers)$"
	red := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, forgetsUnlock(false), contract.Options{Known: os.Getenv(variable), Chaos: etcdtest.Options{Runs: 4}})
	}, promises)
	require.Equal(t, []string{"no-deadlock"}, red.promises("broken"), red)
	require.Equal(t, []string{"stops<no-deadlock", "recovers<no-deadlock"}, red.promises("blocked"), red)
	require.Contains(t, red, `Known: "no-deadlock",`)
	require.Equal(t, 1, red.stories(), red)

	for known, isGreen := range map[string]bool{"no-deadlock": true, "stops recovers": true, "stops": false} {
		r := runChild(t, []string{variable + "=" + known}, promises)
		require.Equal(t, isGreen, len(r.promises("broken")) == 0, r)
		require.Equal(t, isGreen, !r.hasFailed(), r)
	}
}

func TestKnownDeadlockHidesNoFlood(t *testing.T) {
	testutil.Long(t)
	r := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, forgetsUnlock(true), contract.Options{Known: "no-deadlock"})
	}, "^no-flood$", "-test.failfast")
	require.Equal(t, []string{"no-deadlock"}, r.promises("known"), r)
	require.Equal(t, []string{"no-flood"}, r.promises("broken"), r)
}

func TestRowAgreesWithNoteOnDeadlock(t *testing.T) {
	testutil.Long(t)
	var starts atomic.Int64
	r := inChild(t, func(t *testing.T) {
		contract.TestRegistration(t, func(p contract.Process) (func() error, error) {
			if starts.Add(1) > 2 { // The first two starts, which observe the component and run the script, do not deadlock.
				var mu sync.Mutex
				for range 2 {
					mu.Lock()
				}
			}
			go announcer{guarded: []string{"/health/"}}.run(p)
			return nil, nil
		}, contract.Options{Known: "no-deadlock"})
	}, "^keys-deleted$")
	require.Regexp(t, `note +keys-deleted .*deadlock`, r)
	require.Equal(t, []string{"no-deadlock"}, r.promises("known"), r)
	require.False(t, r.hasFailed(), r)
}

// stopClock stops virtual time once after has passed: one goroutine then sleeps while it holds mu, and another waits for mu.
func stopClock(mu *sync.Mutex, after time.Duration) {
	hold := func() {
		mu.Lock()
		defer mu.Unlock()
		time.Sleep(time.Second)
	}
	time.AfterFunc(after, hold)
	time.AfterFunc(after+time.Millisecond, hold)
}

// lateInOutage is a time that only the scripted run of the promise long-outage reaches, because all other runs end sooner.
const lateInOutage = 9 * time.Minute

func TestStalledScriptIsRepeatedWithOtherSeeds(t *testing.T) {
	testutil.Long(t)
	const seed = 7
	drawsOfSeed := map[int64]bool{}
	source := rand.NewSource(seed)
	for range 1000 { // etcd uses the same random source, so the component may get any of the seed's first numbers.
		drawsOfSeed[source.Int63()] = true
	}
	stallsWithFirstSeed := func(p contract.Process) (func() error, error) {
		if drawsOfSeed[rand.Int63()] {
			stopClock(new(sync.Mutex), lateInOutage)
		}
		return flaw("long-outage").registration(p)
	}
	for _, isolate := range []bool{false, true} {
		t.Run(fmt.Sprint("isolate=", isolate), func(t *testing.T) {
			options := contract.Options{Chaos: etcdtest.Options{Seed: seed, Isolate: isolate}}
			r := inChild(t, func(t *testing.T) { contract.TestRegistration(t, stallsWithFirstSeed, options) }, "^long-outage$")
			require.Equal(t, []string{"long-outage"}, r.promises("broken"), r)
		})
	}
}

func TestStoppedClockFailsWithoutBreakingAPromise(t *testing.T) {
	testutil.Long(t)
	stalls := func(p contract.Process) (func() error, error) {
		stopClock(new(sync.Mutex), lateInOutage)
		return flawless.registration(p)
	}
	r := inChild(t, func(t *testing.T) { contract.TestRegistration(t, stalls, contract.Options{Known: "long-outage"}) }, "^long-outage$")
	require.True(t, r.hasFailed(), r)
	require.Empty(t, r.promises("broken"), r)
	command := `not tested: run this command instead: stormwatch test (-race )?\S+ -run '\^` + t.Name() + `\$' -count=1\n`
	require.Regexp(t, `(?s)`+command+`.*not tested +long-outage +a mutex has stopped the clock`, r)
	require.NotContains(t, r, "Known:")
}

func TestAdviceOnMutexesIsPrintedOnce(t *testing.T) {
	testutil.Long(t)
	var global sync.Mutex
	for name, c := range map[string]struct {
		mutex        func() *sync.Mutex
		namesIsolate int
	}{
		"a mutex of one instance gets one hint to use stormwatch test": {func() *sync.Mutex { return new(sync.Mutex) }, 0},
		"a mutex that all runs share gets one hint to use Isolate":     {func() *sync.Mutex { return &global }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			stalls := func(*contract.Process) { stopClock(c.mutex(), time.Second) }
			r := inChild(t, registrationAfter(stalls), "^(stops|expires)$")
			require.Regexp(t, `not tested +stops +a mutex has stopped the clock\n`, r)
			require.Regexp(t, `not tested +expires +a mutex has stopped the clock\n`, r)
			require.Equal(t, 1-c.namesIsolate, strings.Count(string(r), "instead: stormwatch test"), r)
			require.Equal(t, c.namesIsolate, strings.Count(string(r), "Chaos.Isolate"), r)
		})
	}
}
