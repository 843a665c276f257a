package report

import "github.com/stormwatch/stormwatch/harness/record"

// Format names the form in which a [Run] is written. Within version 1 fields may be added; none is renamed, removed or given another
// meaning.
const Format = "stormwatch.run/1"

// Run is one run in its stored form: what was run, the outcome, and what happened. Its JSON is stable and described in
// docs/reference/file-formats.md.
//
// Instants are milliseconds since the world began, by the engine's clock; lengths are milliseconds too. An end that never came is negative.
type Run struct {
	Format   string `json:"format"`
	Scenario string `json:"scenario"`
	Engine   string `json:"engine"`
	Manager  string `json:"manager"`
	Workload string `json:"workload"`
	Seed     uint64 `json:"seed"`
	// Runs is the number of runs that this one stands for, if a pass was repeated with the next seeds; otherwise zero.
	Runs int `json:"runs,omitempty"`
	// LaterRuns is how many of those came after this one, if it is a known failure.
	LaterRuns int `json:"later_runs,omitempty"`
	// Outcome is "passed", "failed", "not asked" or "not judged". Cause says why the run was not judged, or why it was skipped.
	Outcome record.Outcome `json:"outcome"`
	Cause   string         `json:"cause,omitempty"`
	// Recovery is the longest recovery that was measured, and Bound how long it was allowed to take. Both are zero if none was. Recovery is
	// negative if the view was not fresh again in time.
	Recovery float64 `json:"recovery_ms,omitempty"`
	Bound    float64 `json:"bound_ms,omitempty"`
	// Waited is how long the run waited for a recovery that did not come. It is zero otherwise, and in the files of older releases.
	Waited float64 `json:"waited_ms,omitempty"`
	// MaxStaleness is the largest staleness of any cluster's view after it was complete for the first time.
	MaxStaleness float64 `json:"max_staleness_ms,omitempty"`
	// Wall is how long the run took by the wall clock, Virtual how long by the engine's clock. Where time is real, they differ only by the
	// time before and after the world.
	Wall     float64          `json:"wall_ms,omitempty"`
	Virtual  float64          `json:"virtual_ms,omitempty"`
	Verdicts []record.Verdict `json:"verdicts"`
	// Schedule is the text of the schedule that was run; empty for a scenario. Again is the command that repeats the run.
	Schedule string `json:"schedule,omitempty"`
	Again    string `json:"again,omitempty"`
	// Inevitable is when the failure became inevitable, if the run was shrunk to find that out.
	Inevitable *Inevitable `json:"inevitable,omitempty"`
	// Record is nil if the run could not be carried out.
	Record *Record `json:"record,omitempty"`
	// Job means that the client is a job. Its failed verdicts have a story, and the page draws no picture.
	Job bool `json:"job,omitempty"`
	// Trials has each trial of a scenario that runs many. Record is then that of the worst one.
	Trials []Run `json:"trials,omitempty"`
}

// Inevitable is the earliest instant from which healing everything no longer prevents a failure, and one sentence about it.
type Inevitable struct {
	At   float64 `json:"at_ms"`
	Text string  `json:"text"`
}

// Record holds the events of a run that its picture needs.
type Record struct {
	End      float64   `json:"end_ms"`
	Clusters []Cluster `json:"clusters"`
	// Leaders are the members that a majority followed, each from a given instant. Beliefs are what members believed of themselves.
	Leaders []Leader `json:"leaders"`
	Beliefs []Belief `json:"beliefs"`
	Faults  []Fault  `json:"faults"`
	Commits []Commit `json:"commits"`
	// Managed is what the first manager did and showed. Others are the other managers of the same world, in the order of their numbers.
	Managed
	Others []Other `json:"others,omitempty"`
	// Wrong are the periods in which the failed verdicts found something wrong, in the order in which they began.
	Wrong []Wrong `json:"wrong"`
	// Holdings are the keys of owners and waiters, each with its lifetime.
	Holdings   []Holding `json:"holdings,omitempty"`
	Transcript []Entry   `json:"transcript"`
	// Viewless means that the managers expose no state, so Views is reconstructed from what etcd sent them.
	Viewless bool `json:"viewless,omitempty"`
	// Replicas means that the managers are replicas of a Kubernetes controller.
	Replicas bool `json:"replicas,omitempty"`
}

// Wrong is a period in which something was wrong with a lock, or if Thing is empty, in which a view was staler than
// allowed. Managers are the numbers of the managers at fault; there are none if the lock had no owner. What says in a few words what was
// wrong with the lock, such as "claimed without its key".
type Wrong struct {
	Cluster  string  `json:"cluster"`
	Managers []int   `json:"managers,omitempty"`
	Thing    string  `json:"thing,omitempty"`
	What     string  `json:"what,omitempty"`
	From     float64 `json:"from_ms"`
	To       float64 `json:"to_ms"`
}

// Cluster is a cluster and all members that it ever had.
type Cluster struct {
	Name    string   `json:"name"`
	Members []string `json:"members"`
}

// Leader is the member that a majority followed from a given instant. Member is empty if there was none.
type Leader struct {
	At      float64 `json:"at_ms"`
	Cluster string  `json:"cluster"`
	Member  string  `json:"member,omitempty"`
	Term    uint64  `json:"term,omitempty"`
}

// Belief is what a member believed about itself from a given instant: that it leads, in which term. Down means that it did not run.
type Belief struct {
	At      float64 `json:"at_ms"`
	Cluster string  `json:"cluster"`
	Member  string  `json:"member"`
	Leads   bool    `json:"leads,omitempty"`
	Down    bool    `json:"down,omitempty"`
	Term    uint64  `json:"term,omitempty"`
}

// Fault is a fault, as fault.Parse reads it, and the members that it touched. To is negative if it lasted until the end. Manager is the
// number of the only manager that it affected; zero if it affected all.
//
// Bound names the fault's allowance: the view must be fresh within Recovery of its start and again of its end, and may be staler than usual
// by Lasting in between. See package bound.
type Fault struct {
	Text    string   `json:"text"`
	Cluster string   `json:"cluster"`
	Members []string `json:"members"`
	From    float64  `json:"from_ms"`
	To      float64  `json:"to_ms"`
	Manager int      `json:"manager,omitempty"`

	Bound    string  `json:"bound,omitempty"`
	Recovery float64 `json:"recovery_ms,omitempty"`
	Lasting  float64 `json:"lasting_ms,omitempty"`

	// Kind is its name without its arguments, On are the members that it was on, and Word is the state that it put them in, such as "hung".
	Kind string   `json:"kind"`
	On   []string `json:"on"`
	Word string   `json:"word"`

	// Reconnect, if not zero, replaces Recovery after the fault's end.
	Reconnect float64 `json:"reconnect_ms,omitempty"`
}

// Commit is an update that was committed.
type Commit struct {
	At       float64 `json:"at_ms"`
	Cluster  string  `json:"cluster"`
	Subject  string  `json:"subject"`
	Value    string  `json:"value,omitempty"`
	Revision int64   `json:"revision,omitempty"`
}

// Entry is one line of the transcript.
type Entry struct {
	At      float64 `json:"at_ms"`
	Cluster string  `json:"cluster,omitempty"`
	Member  string  `json:"member,omitempty"`
	Text    string  `json:"text"`
}
