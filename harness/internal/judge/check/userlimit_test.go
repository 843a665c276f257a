package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

// within sets the user's limit for all faults. It must follow the faults of the history.
func within(seconds float64) event {
	return func(r *record.Record) {
		r.Timing.Within = at(seconds)
		for _, f := range r.Faults {
			limitFor(f.Name, seconds)(r)
		}
	}
}

// limitFor sets the user's limit for the faults of one kind. It must follow those faults.
func limitFor(name string, seconds float64) event {
	return func(r *record.Record) {
		for i := range r.Faults {
			f := &r.Faults[i]
			if f.Name != name {
				continue
			}
			if f.Replaced == nil {
				f.Replaced = new(f.Bound)
			}
			f.Bound = record.FailoverBound{Name: record.UserLimit, Recovery: at(seconds)}
		}
	}
}

// keyTaken adds a fault that takes a key of the manager away.
func keyTaken(key string, when float64) event {
	return all(fault("alpha", "LoseLease", when, when, record.FailoverBound{}), func(r *record.Record) {
		r.Taken = append(r.Taken, record.Taken{Cluster: "alpha", Key: key, At: at(when)})
	})
}

// putAt makes the manager get a new lease, and put a key under it.
func putAt(when float64) event {
	return func(r *record.Record) {
		r.Leases = append(r.Leases, record.Lease{Cluster: "alpha", ID: 9, Manager: 1, At: at(when), Renewed: at(when)})
		r.Deliveries = map[string]*delivery.Log{"alpha": {LeaseEvents: []delivery.LeaseEvent{{At: at(when), Action: delivery.PutKey}}}}
	}
}

// lostKey makes a fault take the key /k at 20 s. The manager puts it again at the given time. The harness sees each change 0.5 s late.
func lostKey(back float64) event {
	hasKey := func(r *record.Record) { r.Keys[0].Own = 1 }
	return all(missing("alpha", 1), hasKey, keyTaken("/k", 20), missing("alpha", 20.5, "/k"), putAt(back), missing("alpha", back+0.5))
}

// failedRules returns the rules that a history violates under one check.
func failedRules(o Check, r *record.Record) (rules []string) {
	for _, v := range JudgeBy(r, o) {
		if v.Outcome == record.Failed {
			rules = append(rules, v.Rule)
		}
	}
	return rules
}

// Without a limit, the key may be missing until 30.2 s. The TTL is 6 s, so the manager may notice the loss only after 2 s.
func TestKeyMustReturnWithinUserLimit(t *testing.T) {
	leaseNotFound := func(r *record.Record) {
		r.Deliveries["alpha"].Marks = []delivery.Mark{{At: at(21.9), What: delivery.LeaseNotFound}}
	}
	slack := func(r *record.Record) { r.Timing.Slack = at(0.5) }

	checkHistories(t, OwnKeys{}, []verdictCase{
		{name: "passes a slow return without a limit", history: run(lostKey(28)), want: record.Passed},
		{name: "passes if the key returns exactly at the limit", history: run(lostKey(25), within(5)), want: record.Passed},
		{
			name:    "fails if the key returns 100 ms after the limit, and does not blame a short TTL",
			history: run(lostKey(25.1), within(5)), want: record.Failed,
			evidence: []string{`^alpha: own key /k was missing for 5\.1s, and your limit is 5s; it lasted from 20\.000s to 25\.100s`},
		},
		{
			name:    "names the TTL if the manager could only notice the loss at its next renewal",
			history: run(lostKey(22), leaseNotFound, within(1)), want: record.Failed,
			evidence: []string{`limit is 1s, which the lease's TTL of 6s`},
		},
		{
			name:    "does not blame the TTL if no renewal has shown the loss",
			history: run(lostKey(22), within(1)), want: record.Failed, evidence: []string{`limit is 1s; it lasted`},
		},
		{
			name:    "allows the slack of real time, but reports the whole time",
			history: run(lostKey(26), slack, within(5)), want: record.Failed, evidence: []string{`missing for 6s`},
		},
		{name: "passes a delay within that slack", history: run(lostKey(25.4), slack, within(5)), want: record.Passed},
		{
			name:    "counts from the end of an outage",
			history: run(lostKey(33), noLease("alpha", 20, 29), within(5)), want: record.Passed,
		},
		{
			name: "fails if the key returns too late after an outage", history: run(lostKey(34.5), noLease("alpha", 20, 29), within(5)),
			want: record.Failed, evidence: []string{`missing for 5\.5s`},
		},
		{
			name:    "does not count the time for which etcd was slow",
			history: run(lostKey(25.2), slowDisk("alpha", 20, 30), within(5)), want: record.Passed,
		},
		{
			name:    "applies a longer limit of the fault that took the key",
			history: run(lostKey(28), within(5), limitFor("LoseLease", 9)), want: record.Passed,
		},
		{
			name:    "applies a limit for only the fault that took the key",
			history: run(lostKey(28), limitFor("LoseLease", 5)), want: record.Failed,
		},
		{
			name:    "ignores the limit of an earlier fault",
			history: run(blackhole("alpha", 10, 15), lostKey(28), limitFor("Blackhole", 5)), want: record.Passed,
		},
		{
			name:    "does not limit the time until a key first appears",
			history: run(missing("alpha", 1, "/k"), missing("alpha", 6), within(2)), want: record.Passed,
		},
	})
}

// The manager 1 leads from 10 s on, and last renews its lease at 19 s. A fault cuts it off at 20 s, and its lease of 6 s expires at 25 s.
func cutOffLeader(successor float64) event {
	lives := func(r *record.Record) { r.ManagerClose, r.ManagerClosed = at(100), at(100.1) }
	return all(held("alpha", 1, 10, 25), owns("alpha", 1, 10, 25), renewed(1, 19), blackhole("alpha", 20, 90),
		held("alpha", 2, 12, never), manager2(lives, owns("alpha", 2, successor, never)))
}

func TestLockNeedsRightfulOwnerWithinUserLimit(t *testing.T) {
	leads := all(held("alpha", 1, 10, never), owns("alpha", 1, 10, never), renewed(1, 99))
	closes := all(held("alpha", 1, 10, 21), owns("alpha", 1, 10, 21), renewed(1, 20.5), tenures("alpha", 0, 21),
		held("alpha", 2, 12, never), manager2(owns("alpha", 2, 22, never)))
	deleted := all(held("alpha", 1, 10, 20), owns("alpha", 1, 10, 25), keyTaken(key(1), 20),
		held("alpha", 2, 25, never), owns("alpha", 2, 25, never))

	checkHistories(t, OneOwner{}, []verdictCase{
		{name: "passes a slow takeover without a limit", history: lockRun(cutOffLeader(35)), want: record.Passed},
		{name: "passes a takeover within the limit", history: lockRun(cutOffLeader(25.1), within(6)), want: record.Passed},
		{
			name: "counts from the start of the fault, and names the TTL", history: lockRun(cutOffLeader(25.1), within(3)),
			want:     record.Failed,
			evidence: []string{`^alpha: lock l had no rightful owner for 5\.1s, and your limit is 3s, which the lease's TTL of 6s`},
		},
		{
			name: "does not blame the TTL for a slow standby", history: lockRun(cutOffLeader(35), within(6)),
			want: record.Failed, evidence: []string{`for 15s, and your limit is 6s; it lasted`},
		},
		{
			name:    "passes a leader that keeps its lease through a fault",
			history: lockRun(leads, blackhole("alpha", 20, 90), within(1)), want: record.Passed,
		},
		{
			name:    "counts from the shutdown of a leader that an earlier fault has not harmed",
			history: lockRun(closes, blackhole("alpha", 15, 90), within(2)), want: record.Passed,
		},
		{
			name: "does not count a claim whose key a fault has deleted", history: lockRun(deleted, within(3)),
			want: record.Failed, evidence: []string{`no rightful owner for 5s`},
		},
		{
			name:    "does not count the time in which no client could hold a lease",
			history: lockRun(deleted, noLease("alpha", 20, 23), within(3)), want: record.Passed,
		},
	})
}

func TestUserLimitLoosensNoBoundOfKeysOrLocks(t *testing.T) {
	const hour = float64(time.Hour / time.Second)
	goneInCalm := all(blackhole("alpha", 10, 12), missing("alpha", 1), missing("alpha", 30, "/k"), missing("alpha", 31))
	twoOwners := all(cutOffLeader(22), held("alpha", 1, 10, 25))
	for name, c := range map[string]struct {
		check   Check
		history event
		want    string
	}{
		"a late key":                    {OwnKeys{}, lostKey(40), rule.OwnKeyLate},
		"a key that is lost much later": {OwnKeys{}, goneInCalm, rule.OwnKeyGone},
		"a late takeover":               {OneOwner{}, cutOffLeader(60), rule.Ownerless},
		"two owners":                    {OneOwner{}, twoOwners, rule.TwoOwners},
	} {
		require.Contains(t, failedRules(c.check, lockRun(c.history)), c.want, name)
		require.Contains(t, failedRules(c.check, lockRun(c.history, within(hour))), c.want, name)
	}
}

// A client whose key has missed the user's limit may never put it back. A known line for the first problem must not hide the second.
func TestMissedUserLimitDoesNotShortenTheRun(t *testing.T) {
	history := func(events ...event) *record.Record {
		viewless := func(r *record.Record) { r.Viewless, r.End = true, at(27) }
		return run(missing("alpha", 1), keyTaken("/k", 20), missing("alpha", 20.5, "/k"), neverClosed, viewless, all(events...))
	}
	waitsUntil := func(r *record.Record) time.Duration {
		needs, _ := Needs(r, Wait{Stage: StageEnd, From: at(21)})
		last, _ := LastNeed(needs, r.End)
		return last.Until
	}

	limited := history(within(1))
	require.Equal(t, []string{rule.KeyOverLimit}, failedRules(OwnKeys{}, limited))
	require.Greater(t, waitsUntil(limited), limited.End)
	require.Equal(t, waitsUntil(history()), waitsUntil(limited))
}
