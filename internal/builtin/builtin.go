// Package builtin gives the built-in scenarios steps that are no part of the API. Package harness assigns the functions when it is
// initialized. A world is a *harness.World, and a cluster a *harness.Cluster.
package builtin

// SkipUnlessFailed makes a run end as skipped, unless it fails. World.Skip would hide the failure.
var SkipUnlessFailed func(world any, why string)

// WriteOtherKey makes a revision that changes none of the workload's keys.
var WriteOtherKey func(cluster any)

// AroundDeletion pauses the load at its next deletion, and calls two functions around that. See the function in package cluster.
var AroundDeletion func(cluster any, before, after func()) (resume func(), isExact bool)
