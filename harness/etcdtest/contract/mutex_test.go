package contract_test

import (
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// forgetsUnlock is a registration that deadlocks if its first request fails. With floods, it repeats the second without a pause.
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
