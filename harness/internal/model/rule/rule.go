// Package rule names the values of a verdict's Rule that code outside the checks acts on. They are saved in files, so they do not change.
package rule

// NoRevision is the rule by which "nothing lost" passes without checking atomicity.
const NoRevision = "no revision"

// LockFound is the rule of the requirement that names a program's lock. LockUnchecked is the rule by which "one owner" is skipped although
// the program has taken a lock.
const (
	LockFound     = "lock found"
	LockUnchecked = "lock unchecked"
)

// Untested is the rule of a skipped verdict that names an untested part of the client, and what the user can add to test it.
const Untested = "untested"

// IdleTimeoutRequired is the name of a scenario's requirement that a fault makes the idle timeout fire.
const IdleTimeoutRequired = "idle timeout said"

// Impact is the name of the skipped verdict that says why a run has tested nothing.
const Impact = "impact"

// The rules of failures that have a diagnosis.
const (
	StaleView            = "stale view"
	NotShown             = "update not shown"
	DeadWatch            = "dead watch"
	MissedUpdates        = "missed updates"
	LostAtEnd            = "lost at the end"
	WrongRevision        = "wrong revision"
	OwnKeyLate           = "own key late"
	WithoutKey           = "without its key"
	WithoutLock          = "without the lock"
	TwoOwners            = "two owners"
	DeadConnection       = "dead connection"
	RefusedRequest       = "refused request"
	TooManyPings         = "too many pings"
	TooManyObjectWatches = "too many watches"
	ExtraWatches         = "extra watches"
	GrowingWatches       = "growing watches"
	GrowingLeases        = "growing leases"
	GrowingValues        = "growing values"
	LostUpdate           = "lost update"
	WithoutLease         = "works without the lease"
	NeverLed             = "does not wait for the lease"
	Ownerless            = "without an owner"
	// The rules for the budgets of traffic are "too many" and its kind.
	TooManyDials    = "too many dials"
	TooManyWatches  = "too many created watches"
	TooManyRequests = "too many requests"
	LeftInCluster   = "left in the cluster"
	ClosedClient    = "closed client"
	FalseClaim      = "false claim"
	NeedlessMove    = "needless move"
	AbsurdTTL       = "absurd TTL"
)

// The rules of "recovery" in a trial. Trials is the rule of the skipped verdicts that say what the trials have covered.
const (
	NotBack   = "not back"
	Excess    = "more than before"
	LateWrite = "late write"
	Trials    = "trials"
)

// The rules of "no crash" for a job.
const (
	JobHang  = "hang"
	JobCrash = "runtime fault"
)

// MissedLimit is the finding of a JobHang if the job may only have been slower than the user's limit. Any other has the finding JobHang.
const MissedLimit = "missed-limit"

// HungApply and HungClose are the rules for a call of a manager that has never returned. AfterHungCall is the trigger of the failures that
// follow from it.
const (
	HungApply     = "hung apply"
	HungClose     = "hung close"
	AfterHungCall = "after a hung call"
)

// IsHungCall reports whether a rule is HungApply or HungClose.
func IsHungCall(rule string) bool { return rule == HungApply || rule == HungClose }

// Missed is the trigger of a note on trials that hit nothing, or could not be planned.
const Missed = "missed"

// LeaseLost is the trigger of a missing key whose loss the client could not prevent.
const LeaseLost = "lease lost"

// QuietCluster is the trigger of an idle timeout that fires although no fault has silenced the watch.
const QuietCluster = "quiet cluster"

// Supervised is the trigger of an exit that fails although the program is restarted after faults.
const Supervised = "despite restart"

// The findings of "end state".
const (
	DeletedInUse = "deletes what was adopted"
	Duplicate    = "too many children"
	Unfinished   = "unfinished"
	Undone       = "undoes a write"
	FailedStatus = "failed status"
	Finalizer    = "keeps a finalizer"
)

// Doubt is the rule of a skipped verdict of "end state" that names an object which may have been harmed.
const Doubt = "doubt"

// LateConflicts is the rule by which "one owner" passes a replica whose writes after the loss of its lease have all lost a conflict.
const LateConflicts = "late conflicts"

// Check is the finding and the rule of "end state" for the user's own check. NoFault is its trigger if it fails without a fault.
const (
	Check   = "check"
	NoFault = "no fault"
)

// SuspendedLeader is the finding of "one owner" for client-go's known limitation.
const SuspendedLeader = "suspended-leader"

// The rules by which "load" passes on an external cluster say which members were in trouble.
const (
	NoMember    = "no member"
	SomeMembers = "some members"
	EachMember  = "each member" // while another member answered
	AllAtOnce   = "all at once" // and no member alone
)
