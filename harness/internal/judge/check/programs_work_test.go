package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// withLock records that the harness discovered at 1 s that the program uses the prefix /locks/l/ as a lock.
func withLock(r *record.Record) {
	r.Lock, r.LockPrefixes = record.Lock{Cluster: "alpha", Key: "/locks/l/", End: "/locks/l0", From: at(1)}, []string{"/locks/l/"}
}

// queued gives a manager a key in the lock's queue of waiters. The key with the lowest lease ID is first in the queue.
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

// leadsSucceeds adds a successful run of the --leads command, which means that the program claims to be the leader.
func leadsSucceeds(from, to float64) event {
	return func(r *record.Record) { r.Work = append(r.Work, record.Work{From: at(from), To: at(to)}) }
}

func TestOnlyTheHolderMayWork(t *testing.T) {
	handover := all(withLock, queued(1, 1, 1, 20), queued(2, 2, 5, never))
	rival := manager2(ownsPrefix(20, never))
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:    "passes if each instance works only while it holds the lock",
			history: run(handover, prints(2, 19, 20.1), manager2(ownsPrefix(20, never), prints(19.9, 40))),
			want:    record.Passed, evidence: []string{`^no instance acted without the lock /locks/l/\*$`},
		},
		{
			name: "fails if the former holder keeps working after a takeover", history: run(handover, prints(19, 21, 32), rival),
			want:     record.Failed,
			evidence: []string{`instance 1 printed "working" 12s after instance 2 had taken the lock; .* from 21\.000s to 32\.000s`},
		},
		{
			name:    "fails if the holder works after its key is gone although no other instance has the lock",
			history: run(withLock, queued(1, 1, 1, 45), ownsPrefix(1, 45), prints(47)),
			want:    record.Failed, evidence: []string{`instance 1 printed "working" 2s after its key was gone`},
		},
		{
			name:    "fails if an instance works while it waits for the lock",
			history: run(handover, ownsPrefix(1, 20), manager2(ownsPrefix(20, never), prints(10))),
			want:    record.Failed, evidence: []string{`instance 2 printed "working" while instance 1 held the lock.*narrow --works`},
		},
		{
			name: "fails if the former holder claims to lead after a takeover", history: run(handover, leadsSucceeds(23, 23.1), rival),
			want: record.Failed, evidence: []string{`instance 1 claimed to lead 3s after instance 2 had taken the lock`},
		},
		{
			name:    "passes if a slow --leads command began when the instance still held the lock",
			history: run(handover, leadsSucceeds(20, 22), rival), want: record.Passed,
		},
		{
			name: "passes if the former holder's output arrives just as it resumes from a suspension", want: record.Passed,
			history: run(handover, tenures("alpha", 0, 10, 30.2, never), prints(30.1), rival),
		},
		{
			name:    "fails if the former holder keeps working after it resumes from a suspension",
			history: run(handover, tenures("alpha", 0, 10, 30.2, never), prints(30.1, 31), rival),
			want:    record.Failed, evidence: []string{`11s after instance 2 had taken the lock`},
		},
		{
			name:    "passes if the holder works for 5 s after a fault deleted its key",
			history: run(handover, deleted("alpha", 20, key(1)), prints(25), rival), want: record.Passed,
		},
		{
			name:    "fails if the holder still works 7 s after a fault deleted its key",
			history: run(handover, deleted("alpha", 20, key(1)), prints(27), rival),
			want:    record.Failed, evidence: []string{`7s after instance 2`},
		},
		{
			name:    "ignores output that an instance prints during its shutdown",
			history: run(handover, prints(51), rival), want: record.Passed,
		},
		{
			name:    "ignores work from before the harness discovered the lock",
			history: run(handover, manager2(ownsPrefix(20, never), prints(0.5))),
			want:    record.Passed,
		},
		{
			name: "passes if the holder takes the lock again under a new lease and keeps working", want: record.Passed,
			history: run(withLock, queued(1, 1, 1, 20), queued(1, 2, 20, never), ownsPrefix(1, never), prints(19, 21, 40)),
		},
		{
			name: "passes if an instance holds the lock too briefly for the harness to see its key", want: record.Passed,
			history: run(withLock, prints(30), func(r *record.Record) {
				r.Deliveries = map[string]*delivery.Log{"alpha": {LockPuts: []delivery.Put{{Key: key(1), At: at(29.99)}}}}
			}),
		},
		{
			name: "passes if a waiter works as its own key and the holder's key disappear together", want: record.Passed,
			history: run(withLock, queued(2, 1, 1, 10), queued(1, 2, 5, 9.999), prints(10), manager2()),
		},
	})
}

func TestLockNeedsAWorkingHolder(t *testing.T) {
	checkHistories(t, OneOwner{}, []verdictCase{
		{
			name:    "fails if the standby gets the lock and never claims to lead",
			history: run(withLock, queued(1, 1, 1, 15), ownsPrefix(1, 15), queued(2, 2, 5, never), manager2()),
			want:    record.Failed, evidence: []string{`no client owned lock l for .*, from 15\.000s`},
		},
		{
			name: "passes if the holder releases the lock after a job and no instance waits", want: record.Passed,
			history: run(withLock, queued(1, 1, 1, 15), ownsPrefix(1, 15), manager2()),
		},
	})
}

func TestNewHolderMayRepeatTheStart(t *testing.T) {
	busy := func(second int) event {
		return func(r *record.Record) {
			r.Viewless, r.Traffic = true, append(r.Traffic, delivery.Traffic{Cluster: "alpha", Second: second, Requests: 5000})
		}
	}
	takeover := all(busy(2), blackhole("alpha", 10, 20), manager2(busy(18)))
	require.Equal(t, record.Passed, JudgeBy(run(withLock, takeover), Gentleness{})[0].Outcome)

	onlyLater := all(blackhole("alpha", 10, 20), manager2(busy(18)))
	require.Equal(t, record.Failed, JudgeBy(run(withLock, onlyLater), Gentleness{})[0].Outcome)
}
