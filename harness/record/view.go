package record

import "time"

// View is a change of what the manager showed of a cluster. Absent means that the manager answered that it does not manage the cluster.
type View struct {
	At       time.Duration
	Cluster  string
	Revision int64
	Changes  []Change // sorted by subject
	Absent   bool
}

// Health is a change of the manager's health report for its view of a cluster. In a new tenure it has said nothing yet.
type Health struct {
	At      time.Duration
	Cluster string
	Said    Said
}

// Said is the health that a manager reports for its own view.
type Said string

// A manager that does not know says nothing.
const (
	SaysNothing   Said = ""
	SaysUpToDate  Said = "up to date"
	SaysOutOfDate Said = "out of date"
)

// ViewError is a new error of a view. If the error reports an idle timeout, Idle is the timeout that it names; else zero.
type ViewError struct {
	At      time.Duration
	Cluster string
	Text    string
	Idle    time.Duration
	// Cleared is when the view was first seen without an error again; zero if it was not, or another error came first.
	Cleared time.Duration
}

// Answer is a call to the manager that misbehaved: it panicked, took too long, or has not returned. Unseen means that the call returned no
// view.
type Answer struct {
	At      time.Duration
	Cluster string
	Problem string
	Unseen  bool
	// Rule is the rule of the verdict on it. It is empty in older records.
	Rule string
}
