package manager

import "github.com/stormwatch/stormwatch/manager/internal/guard"

type (
	// WatchOptions configure the watches. A zero field means its default.
	WatchOptions = guard.Options
	// Snapshot is the state of the watch on one prefix.
	Snapshot = guard.Snapshot
	// Value is the value of a key.
	Value = guard.Value

	// Where says where an error happened, and how long the failed operation took.
	Where = guard.Where
	// OpError is a failed operation on a member.
	OpError = guard.OpError
	// IdleTimeoutError means that a watch received nothing from its member for the idle timeout.
	IdleTimeoutError = guard.IdleTimeoutError
	// StaleError means that a watch did not catch up in time with a read through another member.
	StaleError = guard.StaleError
)

var (
	// ErrUnproven means that a watch still gets responses, but no member has answered a probe in time.
	ErrUnproven = guard.ErrUnproven
	// ErrRevisionWentBack suggests that the cluster was restored from a backup, or that an endpoint leads to another cluster.
	ErrRevisionWentBack = guard.ErrRevisionWentBack
)
