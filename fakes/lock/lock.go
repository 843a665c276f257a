// Package lock is the workload for programs that hold locks in etcd. The managers under test compete for a lock and a leadership, and their
// views show the jobs that other machines hold under leases. Begin with [Workload].
//
//	/locks/backup/<claimant>         the lock: the oldest key under the prefix owns it
//	/leaders/scheduler/<claimant>    the leadership, in the same way
//	/jobs/<job>                      an entry of the view: who holds the job
package lock

import (
	"github.com/stormwatch/stormwatch/fakes/internal/instance"
	"github.com/stormwatch/stormwatch/harness"
)

// Job is the kind of this workload's view entries. Each is a named job, whose value is the worker that holds it.
const Job = "job"

// The kinds of locks that a manager can hold.
const (
	Lock       = "lock"
	Leadership = "leadership"
)

var jobs = instance.KeyedKind{Name: Job, Prefix: "/jobs/"}

// Workload returns the lock workload. It has a lock and a leadership that only the managers compete for, and workers on other machines. One
// worker reports progress at each load interval, one holds its job forever, two come and go, and one renames its job in a transaction.
// There is also another client's key, which the manager must not touch.
func Workload() *harness.Workload {
	w := &harness.Workload{
		Name:     "lock",
		Summary:  "A lock and a leadership to compete for, jobs that workers hold under leases, and another client's key.",
		Kinds:    []harness.Kind{{Name: Job, Every: 1}},
		Prefixes: []string{jobs.Prefix},
		Facts:    jobs.Facts,
		Programs: programs,
	}
	w.SetLocks(
		harness.Lock{Subject: harness.Subject{Kind: Lock, Name: "backup"}, Prefix: "/locks/backup/"},
		harness.Lock{Subject: harness.Subject{Kind: Leadership, Name: "scheduler"}, Prefix: "/leaders/scheduler/"},
	)
	return w
}

func programs() []harness.Program {
	return []harness.Program{
		jobs.Announcer("import", "worker-1", instance.Instance{Updates: true}),
		jobs.Announcer("export", "worker-2", instance.Instance{}),
		jobs.Announcer("compact", "worker-3", instance.Instance{Period: 6}),
		jobs.Announcer("audit", "worker-4", instance.Instance{Period: 10}),
		jobs.Swapper("report", "report-next", "worker-5"),
		{Name: "neighbour", Run: instance.Neighbour(map[string]string{"/owners/neighbour": "not yours"})},
	}
}
