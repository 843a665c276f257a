package oracle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/told"
	"github.com/stormwatch/stormwatch/harness/record"
)

// withLock makes the keys of these histories a lock that was found at 1 s.
func withLock(r *record.Record) {
	r.Lock, r.Things = record.Lock{Cluster: "alpha", Key: "/locks/l/", End: "/locks/l0", From: at(1)}, []string{"/locks/l/"}
}

// queued is a key of a manager in the lock's queue. Keys are created in the order of their leases.
func queued(manager int, lease int64, from, to float64) event {
	return all(held("alpha", lease, from, to), createdAt(lease), func(r *record.Record) {
		r.Leases = append(r.Leases, record.Lease{Cluster: "alpha", ID: lease, Manager: manager})
	})
}

func prints(when ...float64) event {
	return func(r *record.Record) {
		for _, s := range when {
			r.Work = append(r.Work, record.Work{From: at(s), To: at(s), Line: "working"})
		}
	}
}

// leadsSucceeds is a run of the command that says whether the program leads.
func leadsSucceeds(from, to float64) event {
	return func(r *record.Record) { r.Work = append(r.Work, record.Work{From: at(from), To: at(to)}) }
}

func TestOnlyTheHolderMayWork(t *testing.T) {
	handover := all(withLock, queued(1, 1, 1, 20), queued(2, 2, 5, never))
	rival := manager2(ownsPrefix(20, never))
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name: "each works in its turn", history: run(handover, prints(2, 19, 20.1), manager2(ownsPrefix(20, never), prints(19.9, 40))),
			want: record.Passed, evidence: []string{`^no instance acted without the lock /locks/l/\*$`},
		},
		{
			name: "the former holder works on", history: run(handover, prints(19, 21, 32), rival),
			evidence: []string{`instance 1 printed "working" 12s after instance 2 had taken the lock; .* from 21\.000s to 32\.000s`},
		},
		{
			name: "it works on before another takes the lock", history: run(withLock, queued(1, 1, 1, 45), ownsPrefix(1, 45), prints(47)),
			evidence: []string{`instance 1 printed "working" 2s after its key was gone`},
		},
		{
			name: "a waiter works", history: run(handover, ownsPrefix(1, 20), manager2(ownsPrefix(20, never), prints(10))),
			evidence: []string{`instance 2 printed "working" while instance 1 held the lock.*narrow --works`},
		},
		{
			name: "the former holder claims to lead", history: run(handover, leadsSucceeds(23, 23.1), rival),
			evidence: []string{`instance 1 claimed to lead 3s after instance 2 had taken the lock`},
		},
		{name: "a slow command may have been right", history: run(handover, leadsSucceeds(20, 22), rival), want: record.Passed},
		{
			name: "a line arrives just after a suspension", want: record.Passed,
			history: run(handover, tenures("alpha", 0, 10, 30.2, never), prints(30.1), rival),
		},
		{
			name: "it works on after a suspension", history: run(handover, tenures("alpha", 0, 10, 30.2, never), prints(30.1, 31), rival),
			evidence: []string{`11s after instance 2 had taken the lock`},
		},
		{name: "a fault took its key", history: run(handover, deleted("alpha", 20, key(1)), prints(25), rival), want: record.Passed},
		{
			name: "a fault took its key long ago", history: run(handover, deleted("alpha", 20, key(1)), prints(27), rival),
			evidence: []string{`7s after instance 2`},
		},
		{name: "it prints while it shuts down", history: run(handover, prints(51), rival), want: record.Passed},
		{
			name: "it worked before the lock was found", history: run(handover, manager2(ownsPrefix(20, never), prints(0.5))),
			want: record.Passed,
		},
		{
			name: "it retakes the lock", want: record.Passed,
			history: run(withLock, queued(1, 1, 1, 20), queued(1, 2, 20, never), ownsPrefix(1, never), prints(19, 21, 40)),
		},
		{
			name: "its turn falls between two looks", want: record.Passed,
			history: run(withLock, prints(30), func(r *record.Record) {
				r.Told = map[string]*told.Log{"alpha": {LockPuts: []delivery.Put{{Key: key(1), At: at(29.99)}}}}
			}),
		},
		{
			name: "its key goes together with its predecessor", want: record.Passed,
			history: run(withLock, queued(2, 1, 1, 10), queued(1, 2, 5, 9.999), prints(10), manager2()),
		},
	})
}

func TestLockNeedsAWorkingHolder(t *testing.T) {
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:     "the standby holds the lock and never leads",
			history:  run(withLock, queued(1, 1, 1, 15), ownsPrefix(1, 15), queued(2, 2, 5, never), manager2()),
			evidence: []string{`no client owned lock l for .*, from 15\.000s`},
		},
		{
			name: "a job is done", want: record.Passed,
			history: run(withLock, queued(1, 1, 1, 15), ownsPrefix(1, 15), manager2()),
		},
	})
}

func TestNewHolderInheritsTrafficBaseline(t *testing.T) {
	busy := func(second int) event {
		return func(r *record.Record) {
			r.Viewless, r.Traffic = true, append(r.Traffic, record.Traffic{Cluster: "alpha", Second: second, Requests: 5000})
		}
	}
	takeover := all(busy(2), blackhole("alpha", 10, 20), manager2(busy(18)))
	require.Equal(t, record.Passed, JudgeBy(run(withLock, takeover), Gentleness{})[0].Outcome)
	require.Equal(t, record.Failed, JudgeBy(run(takeover), Gentleness{})[0].Outcome)
}
