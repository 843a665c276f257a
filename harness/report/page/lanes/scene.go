package lanes

import "github.com/stormwatch/stormwatch/harness/report"

// scene is what a picture shows of a run.
type scene struct {
	clusters []clusterLanes
	marks    []mark
	end      float64
}

// clusterLanes are the lanes of a cluster: its members, what can be owned there, and a part for each manager.
type clusterLanes struct {
	name       string
	note       string // a short summary
	quiet      bool   // no fault, and no verdict that something was wrong
	faults     []faultSpan
	violations []violation
	members    []memberLane
	locks      []lockLane
	commits    []float64
	managers   []managerLanes
}

// violation is a period in which a verdict says that something was wrong.
type violation struct {
	span
	report.Wrong
}

// managerLanes are the lanes of what one manager did and showed in a cluster.
type managerLanes struct {
	delivered []float64 // when updates reached it
	viewless  bool      // it has no view, so changes has the deliveries
	name      string
	number    int         // zero if there is only one manager
	faults    []faultSpan // the faults of the manager itself
	effects   effects
	keys      []segment
	watches   []watchLane
	health    []segment // the manager's health reports
	changes   []float64 // when its view changed
	curve     []dot
	limits    []limit
	stuck     []span // the view showed nothing new although something was committed
	tooStale  []span // a verdict says that the view was staler than allowed
}

// memberLane is the lane of a member.
type memberLane struct {
	name    string
	roles   []segment
	faults  []faultSpan
	watches [][]span // for each manager, the periods in which one of its watches was on this member
}

// watchLane is the lane of the watches of one key. Watches that were open at the same time get separate lanes.
type watchLane struct {
	key     string
	watches []watchSpan
	faults  []faultSpan // the faults on the watch's member while the watch was open
}

// watchSpan is one watch.
type watchSpan struct {
	span
	member string
	why    string // why it was opened again, or moved; empty for the first
}

// dot is a point of the curve of staleness.
type dot struct{ at, stale float64 }

// limit is how stale the view may be for a time.
type limit struct {
	span
	any bool
	max float64
	why string
}

// mark is a highlighted instant. cluster is empty if it concerns the whole run.
type mark struct {
	at      float64
	class   string // a class of the style sheet: "violation", "cause"
	cluster string
	manager int      // the manager that it concerns, if there are several
	oracles []string // the checks that were violated
	text    string
}
