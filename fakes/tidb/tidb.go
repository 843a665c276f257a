// Package tidb is the workload that simulates what the programs of a TiDB cluster write to etcd. TiDB servers register themselves, the
// backup tool BR raises a checkpoint, and another TiProxy has a registration that the manager must not touch. Begin with [Workload].
package tidb

import (
	"slices"

	"github.com/stormwatch/stormwatch/harness"
)

// These are the kinds of entry in a view of this workload.
const (
	// Backend is a TiDB server, by its address. Its value is its start timestamp, in decimal.
	Backend = "backend"
	// Checkpoint is the global checkpoint of a log backup task, by the task's name: a timestamp, in decimal, that only rises.
	Checkpoint = "checkpoint"
)

// TopologyPrefix is the prefix of the keys in which TiDB servers register themselves.
const TopologyPrefix = "/topology/tidb/"

// checkpointPrefix is the prefix of the keys with the checkpoints.
const checkpointPrefix = "/tidb/br-stream/checkpoint/"

// churnPeriod is the number of load intervals that the third server is up, and then down. Swapped servers stay twice as long.
const churnPeriod = 10

// Workload returns the tidb workload. It has two TiDB servers that stay, one that keeps crashing and returning, and two that an operator
// swaps in one transaction. It also has a backup task whose checkpoint keeps rising, a task that is restarted repeatedly, another TiProxy,
// and keys below the same prefixes that do not belong in a view.
func Workload() *harness.Workload {
	return &harness.Workload{
		Name:    "tidb",
		Summary: "TiDB servers that register under leases, a BR advancer that moves a checkpoint, another TiProxy's registration.",
		Kinds: []harness.Kind{
			{Name: Backend, Every: churnPeriod},
			{Name: Checkpoint, Rising: true, Every: 1},
		},
		Prefixes: []string{TopologyPrefix, checkpointPrefix},
		Facts:    facts,
		Programs: programs,
	}
}

// OneTaskWorkload is [Workload] with a single log backup task, called "backup". It is for a client that follows one checkpoint, as BR's
// waiter does. If that client shows no servers, set its candidate's Kinds to [Checkpoint].
func OneTaskWorkload() *harness.Workload {
	w := Workload()
	w.Name = "tidb-one-task"
	w.Summary = `Like tidb, but "backup" is the only backup task.`
	w.Programs = func() []harness.Program {
		second := restartingTask(secondTask)
		return slices.DeleteFunc(programs(), func(p harness.Program) bool { return p.Name == second.Name })
	}
	return w
}

const secondTask = "nightly"

// programs returns the workload's simulated programs. They advertise loopback addresses, because a real proxy under test dials them. They
// avoid 127.0.0.1, where a developer may be running a TiDB.
func programs() []harness.Program {
	return []harness.Program{
		invalidKeys("127.0.10.6:4000", "127.0.10.7:4000"),
		server("127.0.10.1:4000"),
		server("127.0.10.2:4000"),
		crashingServer("127.0.10.3:4000", churnPeriod),
		operator("127.0.10.4:4000", "127.0.10.5:4000"),
		advancer("backup"),
		restartingTask(secondTask),
		tiproxy("127.0.10.9:6000"),
	}
}
