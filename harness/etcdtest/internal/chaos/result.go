package chaos

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Result is what the search needs of a run that has ended. It can be sent as JSON.
type Result struct {
	// Gaps is what the run has not tested, each with an example.
	Gaps   map[Gap]string
	Totals map[string]int // messages, by their source
	Offers []offer

	// The other fields are for package contract. Skip is why the run could not test its promise, and Waived has the faults that its
	// script has left out.
	Problem    Problem
	Skip       string
	Waived     []string
	Violations []Violation
	Remarks    []Remark
	Profile    Profile // if the run was a survey
}

// Violation is a problem that breaks another promise than that of its run.
type Violation struct {
	Promise string
	Problem Problem
	Story   string // until then
}

// Remark is a fact about a promise that fails nothing.
type Remark struct{ Promise, Text string }

// Profile is what a survey has shown of a component. That is a run without faults or checks, which comes before all others.
type Profile struct {
	Surveyed bool
	// Lease is the TTL of the registration's or the winner's key, or zero. StartTime is how long it took to register.
	Lease, StartTime time.Duration
	// Watches and Leases are how many its first process has had open and renewed in the end.
	Watches, Leases int
	// Lapses is true if it loses its key or its role even while it is alone, and DropsLease if it lets a lease run out meanwhile.
	Lapses, DropsLease bool
	// HidesAddress is true if it has keys under a lease, and none with its address.
	HidesAddress bool
	// FollowsNewKeys and IgnoresChanges describe a cache.
	FollowsNewKeys, IgnoresChanges bool
	// StopsClock is true once a mutex has stopped the clock, in any run.
	StopsClock bool
}

// Problem is how a promise is broken. The zero value is none.
type Problem struct {
	// Check names what has failed, and Triggers what had happened in the run until then.
	Check    Check
	Triggers []Trigger
	Text     string
	Stack    string // of a panic
}

// Check and Trigger have their values in package contract.
type (
	Check   string
	Trigger string
)

// Faulted is the trigger of any fault.
const Faulted Trigger = "faulted"

// These checks are made from outside a run.
const (
	BusyLoop Check = "busy loop" // a goroutine never waits
	Deadlock Check = "deadlock"
	Crash    Check = "crash" // of an isolated process
)

// offer is a point after the last fault of a plan, with the faults that could have hit it.
type offer struct {
	Source   string
	Line     string
	N        int // counts the source's messages since the last fault
	Total    int // and since the run began
	Settling bool
	Faults   Plan
}

// Gap is something that a run has not tested.
type Gap int

const (
	// MissedPoint means that a point of the plan never came.
	MissedPoint Gap = iota
	// BusyLine means that a line had more than MaxPoints.
	BusyLine
	// LongLease means that the TTL of a renewed lease outlasts an outage.
	LongLease
	// LateResult means that a condition of Eventually blocked past its limit, and then held.
	LateResult
	// AfterSettle means that a write or a new watch came when no fault could begin any more.
	AfterSettle
	// NoSettle means that the test ended without Settle.
	NoSettle
	// Excused means that LeaseLost returned true.
	Excused
	// OpenCheck means that the check of a Monitor was failing when it ended.
	OpenCheck
	// BlockedCheck means that the check of a Monitor blocked without an excuse.
	BlockedCheck
	// NoProgress means that etcd has ignored a request for progress, as it does while a watch catches up or begins in the future.
	NoProgress
	// Flood means that a request was repeated FloodSize times.
	Flood
)

// noteGap keeps the first example of a gap. r may be nil.
func (r *Run) noteGap(gap Gap, example string) {
	if r != nil {
		r.locked(func() { r.gaps[gap] = cmp.Or(r.gaps[gap], example) })
	}
}

// Result returns the result so far.
func (r *Run) Result() Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	result := Result{Gaps: maps.Clone(r.gaps), Totals: map[string]int{}, Offers: slices.Clone(r.offers)}
	result.Problem = r.script.problem
	result.Skip = r.script.skip
	result.Waived = slices.Clone(r.script.waived)
	result.Violations = slices.Clone(r.script.violations)
	result.Remarks = slices.Clone(r.script.remarks)
	result.Profile = r.script.profile
	if r.hits < len(r.plan) {
		result.Gaps[MissedPoint] = r.plan.String()
	}
	for from, total := range r.totals {
		result.Totals[from.String()] += total
	}
	return result
}
