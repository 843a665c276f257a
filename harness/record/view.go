package record

import "time"

// View records one change of the manager's view of a cluster. Absent means that the manager reported that it does not manage the cluster.
type View struct {
	At       time.Duration
	Cluster  string
	Revision int64
	Changes  []Change // sorted by subject
	Absent   bool
}

// Health records a change of the health that the manager reports for its view of a cluster. Each tenure begins with [SaysNothing].
type Health struct {
	At      time.Duration
	Cluster string
	Said    Said
}

// Said is the health that a manager reports for its own view.
type Said string

// The health reports. SaysNothing means that the manager does not report whether its view is up to date.
const (
	SaysNothing   Said = ""
	SaysUpToDate  Said = "up to date"
	SaysOutOfDate Said = "out of date"
)

// ViewError records that the manager set a new error on its view. If the error reports an idle timeout, Idle is the timeout that the error
// names. Otherwise Idle is zero.
type ViewError struct {
	At      time.Duration
	Cluster string
	Text    string
	Idle    time.Duration
	// Cleared is when the harness first saw the view without an error again. It is zero if that never happened, or if another error
	// replaced this one.
	Cleared time.Duration
}

// Answer records a bad call: a call into the manager that panicked, took too long, or never returned. Unseen means that the call yielded no
// view.
type Answer struct {
	At      time.Duration
	Cluster string
	Problem string
	Unseen  bool
	// Rule is the rule under which the honesty check reports this call. It is empty in records saved by older versions.
	Rule string
}
