package schedule

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// methods lists the gRPC methods whose responses matter to a manager. A method that is listed twice is drawn twice as often.
var methods = []string{
	"Range", "Range", "LeaseGrant", "LeaseGrant", "Txn", "Txn", "Put", "MemberList", "LeaseTimeToLive", "LeaseRevoke",
	"Authenticate",
}

// fault draws a fault of kind k on a cluster. If the kind needs a member, it uses the member named on, or draws one if on is empty.
func (d *drawer) fault(k faultkind.Kind, cluster string, on string) fault.Fault {
	if on == "" {
		on = d.member(k, cluster)
	}
	var words []string
	for word := range strings.FieldsSeq(k.Arguments) {
		switch word {
		case "CLUSTER":
			words = append(words, cluster)
		case "MEMBER":
			words = append(words, cluster+"/"+on)
		case "GROUPS":
			group, others := d.groups(cluster)
			words = append(words, group, others)
		case "MANAGER":
			words = append(words, d.manager())
		case "METHOD":
			words = append(words, pick(d, methods))
		case "DELAY", "JITTER":
			words = append(words, d.delay().String())
		}
	}
	return mustParseFault(k.Name, words...)
}

// requestFaults lists the faults that hit a single request, each paired with a method that many managers use.
var requestFaults = [][2]string{
	{"RefuseRequest", "Put"},
	{"RefuseRequest", "LeaseGrant"},
	{"RefuseRequest", "LeaseKeepAlive"},
	{"RefuseRequest", "CompareAndPut"},
	{"LoseResponse", "CompareAndPut"},
	{"StallRead", "Range"},
	{"EndWatch", "Watch"},
	{"CompactWatch", "Watch"},
}

// drawRequestFault sometimes adds a fault that hits a single request. The fault starts together with another step, because recovering from
// that step makes the manager send requests. It is drawn last, so that it does not affect the seed's other steps.
func (d *drawer) drawRequestFault() {
	allowed := slices.DeleteFunc(slices.Clone(requestFaults), func(f [2]string) bool { return !d.space.hasFault(f[0]) })
	if len(allowed) == 0 || len(d.s.Steps) > 0 && !d.chance(20) {
		return
	}
	f, at := pick(d, allowed), d.at
	if len(d.s.Steps) > 0 {
		at = pick(d, d.s.Steps).At
	}
	d.add(at, 0, Inject{Fault: mustParseFault(f[0], d.s.Clusters[0].Name, d.manager(), f[1])})
}

// mustParseFault builds a fault from its name and arguments.
func mustParseFault(name string, words ...string) fault.Fault {
	f, err := fault.Parse(name + "(" + strings.Join(words, ", ") + ")")
	if err != nil {
		panic(fmt.Sprintf("draw: %v", err)) // unreachable, since a test draws every kind of fault
	}
	return f
}

// member draws the member that a fault of kind k hits. It prefers roles to names, because a fault on the leader or on the member that
// serves the manager's watch is the hardest test.
func (d *drawer) member(k faultkind.Kind, cluster string) string {
	if k.Name == "MoveLeader" {
		return harness.RoleFollower // a leader does not move its leadership to itself
	}
	size := d.size(cluster)
	switch d.weighted(30, 30, 15, 25) {
	case 0:
		return harness.RoleLeader
	case 1:
		return harness.RoleWatched
	case 2:
		if size > 1 {
			return harness.RoleFollower
		}
	}
	return fmt.Sprintf("m%d", 1+d.IntN(size))
}

// groups draws two groups of a cluster's members, which together are usually all of them.
func (d *drawer) groups(cluster string) (group, others string) {
	size := d.size(cluster)
	var names []string
	for _, i := range d.Perm(size) {
		names = append(names, fmt.Sprintf("%s/m%d", cluster, i+1))
	}
	if size < 2 {
		// A partition needs two members. The step is kept only if another step adds m2 to the cluster.
		names = append(names, cluster+"/m2")
	}
	first := 1 + d.IntN(len(names)-1)
	rest := names[first:]
	if d.chance(25) {
		rest = rest[:1+d.IntN(len(rest))]
	}
	return "[" + strings.Join(names[:first], " ") + "]", "[" + strings.Join(rest, " ") + "]"
}

// manager draws the number of a manager.
func (d *drawer) manager() string {
	if d.hasRival() && d.chance(30) {
		return "2"
	}
	return "1"
}

// delay draws a delay: shorter than a heartbeat, around the delay that a probe tolerates, or longer than a request timeout.
func (d *drawer) delay() time.Duration {
	t := d.space.timing()
	switch d.weighted(25, 45, 30) {
	case 0:
		return d.between(t.Heartbeat/5, 3*t.Heartbeat)
	case 1:
		return d.between(3*t.Heartbeat, 2*t.Election)
	}
	return d.between(2*t.Election, 2*t.RequestTimeout)
}
