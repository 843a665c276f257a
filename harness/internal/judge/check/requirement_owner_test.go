package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/requirement"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A fault begins at 20 s, and the measurement ends at 60 s. The manager keeps testLock throughout, and each history adds another lock.
func TestEachLockThatWasLostNeedsItsOwnOwner(t *testing.T) {
	lease := int64(1)
	const otherKey = "/locks/other/key"
	hasKey := func(from, to float64) event {
		lease++
		return all(held("alpha", lease, from, to), func(r *record.Record) { r.Holdings[len(r.Holdings)-1].Key = otherKey })
	}
	claims := func(from, to float64) event {
		return all(owns("alpha", lease, from, to), otherLock, underKey(otherKey))
	}
	other := func(from, to float64) event { return all(hasKey(from, to), claims(from, to)) }
	lockNamed := func(name string) event { return func(r *record.Record) { r.Owned[len(r.Owned)-1].Lock.Name = name } }
	jobs := func(until, every float64) (events event) {
		events = all()
		for from := 1.0; from < until; from += every {
			events = all(events, other(from, from+0.5))
		}
		return events
	}

	for name, c := range map[string]struct {
		history event
		want    time.Duration
	}{
		"has no time if the other lock stays vacant":        {other(1, 21), -1},
		"measures until the other lock has an owner again":  {all(other(1, 21), other(27, never)), at(7)},
		"has no time if a job loses the other lock":         {all(jobs(10, 5), hasKey(15, 21), claims(15, 21.1)), -1},
		"has no time if a waiter never gets the other lock": {all(other(1, 2), hasKey(30, never)), -1},
		"ignores a lock whose jobs have ended":              {jobs(20, 1), 0},
		"accepts frequent jobs that go on":                  {jobs(60, 1), 0},
		"ignores a lock that was needed only at the start":  {other(1, 2), 0},
		"ignores a lock that is free between its rare jobs": {jobs(60, 10), 0},
		"ignores a lock whose first job follows the fault":  {all(hasKey(1, 2), claims(1, 2), lockNamed("migration"), other(30, 31)), 0},
		"ignores a lock that nobody has tried to take":      {all(), 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := ongoing(60, blackhole("alpha", 20, never), owns("alpha", 1, 1, never), held("alpha", 1, 1, never), c.history)
			r.LockPrefixes = []string{"/locks/l/", "/locks/other/"}
			q := requirement.Requirement{Cluster: "alpha", Fault: requirement.Fault{From: at(20)}, Deadline: at(24)}
			require.Equal(t, c.want, ownerReading(r, q).Took)
		})
	}
}

// A fault lasts from 10 s to 20 s, and the scenario has measured a recovery at 20 s. The manager is closed at 100 s.
func TestEndOfTheRunCanRefuteARecovery(t *testing.T) {
	lostLock := all(owns("alpha", 1, 1, 21), held("alpha", 1, 1, 21))
	closesOwner := func(r *record.Record) { r.Closings = []record.Closing{{Manager: 2, From: at(95), To: at(100)}} }
	for name, c := range map[string]struct {
		history event
		want    bool
	}{
		"a view that misses an update":                    {commit("alpha", 30, "t", "1"), true},
		"a view that catches up late":                     {seen("alpha", 30, 60, "t", "1"), false},
		"a view that lacks only a young update":           {commit("alpha", 99, "t", "1"), false},
		"a view that misses an update of another cluster": {commit("beta", 30, "t", "1"), false},
		"a view that a later fault has left stale":        {all(blackhole("alpha", 20, 40), commit("alpha", 30, "t", "1")), false},
		"a leader's lock that stays vacant":               {lostLock, true},
		"a lock that has a new owner":                     {all(lostLock, owns("alpha", 2, 40, never), held("alpha", 2, 40, never)), false},
		"a lock that was released without a fault":        {all(owns("alpha", 1, 50, 51), held("alpha", 1, 50, 51)), false},
		"a lock whose owner is slow to close":             {all(lostLock, manager2(owns("alpha", 2, 40, 95)), closesOwner), false},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, EndsUnrecovered(lockRun(blackhole("alpha", 10, 20), c.history), "alpha", at(20)))
		})
	}
}
