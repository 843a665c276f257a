package draw

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/model/kinds"
	"github.com/stormwatch/stormwatch/harness/schedule"
)

// methods are the requests whose answers or errors matter to a manager, in the order of their weights.
var methods = []string{
	"Range", "Range", "LeaseGrant", "LeaseGrant", "Txn", "Txn", "Put", "MemberList", "LeaseTimeToLive", "LeaseRevoke",
	"Authenticate",
}

// fault draws a fault of this kind on a cluster. If the kind takes a member, it uses on, or [drawer.member] if on is empty.
func (d *drawer) fault(k kinds.Kind, cluster string, on string) fault.Fault {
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

// requestFaults are the faults at one request that any schedule may have, each with a method that many managers use.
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

// drawRequestFault sometimes adds a fault at one request, before another step, whose recovery causes requests. It draws last, so that a
// seed keeps its other steps.
func (d *drawer) drawRequestFault() {
	allowed := slices.DeleteFunc(slices.Clone(requestFaults), func(f [2]string) bool { return !d.space.hasFault(f[0]) })
	if len(allowed) == 0 || len(d.s.Steps) > 0 && !d.chance(20) {
		return
	}
	f, at := pick(d, allowed), d.at
	if len(d.s.Steps) > 0 {
		at = pick(d, d.s.Steps).At
	}
	d.add(at, 0, schedule.Inject{Fault: mustParseFault(f[0], d.s.Clusters[0].Name, d.manager(), f[1])})
}

// mustParseFault builds a fault from its name and arguments.
func mustParseFault(name string, words ...string) fault.Fault {
	f, err := fault.Parse(name + "(" + strings.Join(words, ", ") + ")")
	if err != nil {
		panic(fmt.Sprintf("draw: %v", err)) // a test draws every kind
	}
	return f
}

// member draws a member of a cluster for a kind of fault: more often by its role than by its name, since a fault on the member that leads
// or is watched hurts most.
func (d *drawer) member(k kinds.Kind, cluster string) string {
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
		names = append(names, cluster+"/m2") // the step is drawn only if another step adds this member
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
