// Package builtin gives the built-in scenarios access to operations of the harness that are not part of its public API. Package harness
// assigns these functions when it is initialized. To avoid an import cycle, the parameters have the type any: world is a *harness.World,
// and cluster is a *harness.Cluster.
package builtin

// SkipUnlessFailed makes a run end as skipped, unless it fails. World.Skip would hide the failure.
var SkipUnlessFailed func(world any, why string)

// WriteOtherKey advances the cluster's revision by writing a key that does not belong to the workload.
var WriteOtherKey func(cluster any)

// AroundDeletion pauses the workload at its next deletion, and calls before and after around that deletion. For details, see the function
// of the same name in package cluster.
var AroundDeletion func(cluster any, before, after func()) (resume func(), isExact bool)
