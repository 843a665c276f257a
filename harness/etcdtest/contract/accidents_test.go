package contract_test

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/harness/record"
)

// pausing returns a getter that sleeps for pause in its first call after four seconds.
func pausing[T any](get func() T, pause time.Duration) func() T {
	due := time.Now().Add(4 * time.Second)
	hasPaused := false
	return func() T {
		if !hasPaused && time.Now().After(due) {
			hasPaused = true
			time.Sleep(pause)
		}
		return get()
	}
}

func pausingCache(pause time.Duration) harness.Candidate {
	return contract.NewCache("c", nameInKey, func(p contract.Process) (func() []string, func() error, error) {
		values, stop, err := crashOnly(0)(p)
		return pausing(values, pause), stop, err
	})
}

const forever = 24 * time.Hour

func TestBlockedGetterIsNamed(t *testing.T) {
	r := runCandidate(t, pausingCache(forever), stayCalm)
	requireFailure(t, r, "blocked-getter", "Its getter was called at", "and has not returned", "contract_test.pausing")
	require.NotContains(t, r.String(), "ignored-update")
	require.NotContains(t, r.String(), "supervisor")

	requireFailure(t, runCandidate(t, pausingCache(8*time.Second), stayCalm), "blocked-getter", "and took 8")

	r = runCandidate(t, pausingCache(1200*time.Millisecond), stayCalm)
	require.Equal(t, record.Passed, r.Outcome, "a pause within the staleness limit is no failure: %s", r)
}

func TestBlockedLeadsIsNamed(t *testing.T) {
	c := contract.NewElection("e", func(p contract.Process) (func() bool, func() error, error) {
		leads, stop, err := repeating(byDeadline("/leader", asOffered))(p)
		return pausing(leads, forever), stop, err
	})
	requireFailure(t, runScenario(t, "leader-killed", c, 1), "blocked-getter", "Its function leads was called at")
}

func TestGoexitInAnAdapterIsNamed(t *testing.T) {
	c := contract.NewElection("e", func(contract.Process) (func() bool, func() error, error) {
		runtime.Goexit()
		return nil, nil, nil
	})
	r := runScenario(t, "leader-killed", c, 1)
	require.Equal(t, record.NotJudged, r.Outcome, r)
	require.Contains(t, r.Cause, "the adapter did not return")
}

func TestNilRunIsNamed(t *testing.T) {
	requireFailure(t, runCandidate(t, harness.NewClient("c", nil, harness.Keys(nil)), stayCalm), "run is nil")
}

// The harness's goroutines wait for a stop that hangs, and carry the manager's profiler label.
func TestHungStopLeaksOnlyTheUsersGoroutines(t *testing.T) {
	c := contract.NewCache("c", nameInKey, func(p contract.Process) (func() []string, func() error, error) {
		values, _, err := crashOnly(0)(p)
		return values, func() error { select {} }, err
	})
	r := runCandidate(t, c, stayCalm)
	var stacks []string
	for _, left := range r.Record.Left {
		if left.Goroutine {
			stacks = append(stacks, left.What)
		}
	}
	all := strings.Join(stacks, "\n")
	require.Contains(t, all, t.Name())
	require.Contains(t, all, "go.etcd.io/etcd/client/v3")
	require.NotRegexp(t, `stormwatch/harness(\.|/internal|/virtual|/etcdtest/contract\.)`, all)
}
