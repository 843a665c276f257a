package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// incident is a pattern of a few related steps, with the weight by which it is drawn. draw adds the steps, starting at d.at.
type incident struct {
	weight int
	draw   func(d *drawer, cluster string)
}

// incidents are all incidents with their weights.
var incidents = []incident{
	{12, anyFault},
	{22, hungLeader},
	{6, faultOnAllMembers},
	{8, outage},
	{12, faultWhileIdle},
	{7, reloadList},
	{4, removeDuringFault},
	{10, leaseDisruption},
	{3, flapping},
	{3, staggeredRecovery},
	{4, twoManagers},
	{7, elections},
	{5, membership},
	{13, credentials},
	{10, restoreFromBackup},
	{17, slowMember},
}

// incident draws an incident on a cluster. Two rules help a few seeds to cover every incident. An incident is rarely repeated within a
// schedule. And the first incident comes from the seed times the golden ratio, which spreads consecutive seeds evenly over the table.
func (d *drawer) incident(cluster string) {
	var weights []int
	for i, one := range incidents {
		if d.usedIncidents[i] {
			one.weight = 1
		}
		weights = append(weights, one.weight)
	}
	share := d.Uint64()
	if len(d.usedIncidents) == 0 {
		share = d.seed * goldenRatio
	}
	i := weightedIndex(share, weights)
	d.usedIncidents[i] = true
	incidents[i].draw(d, cluster)
}

// goldenRatio is the fractional part of the golden ratio, times 1<<64.
const goldenRatio = 0x9E3779B97F4A7C15

// kind draws a kind of fault by its weight.
func (d *drawer) kind() faultkind.Kind {
	isNeverDrawn := func(k faultkind.Kind) bool { return k.Weight == 0 || !d.space.hasFault(k.Name) }
	all := slices.DeleteFunc(slices.Clone(faultkind.All), isNeverDrawn)
	if len(all) == 0 {
		all = faultkind.All
	}
	weights := make([]int, len(all))
	for i, k := range all {
		weights[i] = k.Weight
	}
	return all[d.weighted(weights...)]
}

// inject adds the named fault on a member, given by name or role. If on is empty, the member is drawn.
func (d *drawer) inject(at, length time.Duration, name, cluster, on string) bool {
	return d.add(at, length, Inject{Fault: d.fault(faultkind.Of(name), cluster, on)})
}

// anyFault adds a single fault of a random kind.
func anyFault(d *drawer, cluster string) {
	for range 3 {
		if k := d.kind(); d.inject(d.at, d.length(), k.Name, cluster, "") {
			return
		}
	}
}

// hungLeader adds a fault that silently stops a member from making progress, usually the member that serves the manager's watch. Half of
// the time nothing else happens meanwhile. Otherwise a compaction or further faults may follow.
func hungLeader(d *drawer, cluster string) {
	name := pick(d, []string{
		"HangDisk", "HangDisk", "HangDisk", "HangDisk", "Isolate", "Isolate", "Isolate", "Freeze", "HangApply",
		"PartitionOneWay",
	})
	on := pick(d, []string{harness.RoleWatched, harness.RoleWatched, harness.RoleWatched, harness.RoleLeader})
	length := d.lengthOf(spanKeepAlive + d.weighted(65, 20, 15))
	d.inject(d.at, length, name, cluster, on)
	if d.chance(50) {
		d.at += length
		return
	}
	t := d.space.timing()
	if d.chance(50) {
		// Compact before the manager has failed over, so that it resumes its watch at a compacted revision.
		d.inject(d.at+d.between(2*t.Election, 8*t.Election), 0, "Compact", cluster, "")
	}
	for at := d.at; d.chance(50); {
		at += d.between(t.Election, 15*t.Election)
		d.inject(at, d.length(), d.kind().Name, cluster, pick(d, []string{harness.RoleWatched, harness.RoleLeader, harness.RoleFollower}))
	}
}

// faultOnAllMembers adds the same fault on every member at once, usually with a compaction or another fault meanwhile.
func faultOnAllMembers(d *drawer, cluster string) {
	name := pick(d, []string{
		"Reset", "Reset", "Reset", "Blackhole", "Blackhole", "Refuse", "HalfOpen", "DropWatchCreate", "Freeze", "DropProgress",
	})
	length := d.length()
	for i := range d.size(cluster) {
		d.inject(d.at, length, name, cluster, fmt.Sprintf("m%d", i+1))
	}
	meanwhile := d.between(0, length)
	switch d.weighted(60, 20, 20) {
	case 0:
		d.inject(d.at+meanwhile, 0, "Compact", cluster, "")
	case 1:
		d.inject(d.at+meanwhile, d.length(), d.kind().Name, cluster, "")
	}
}

// outage adds a long period in which the manager can reach no member, usually with a compaction. A period without faults follows.
func outage(d *drawer, cluster string) {
	name := pick(d, []string{"Blackhole", "Blackhole", "Refuse", "Reset"})
	length := d.lengthOf(spanQuarantine)
	for i := range d.size(cluster) {
		d.inject(d.at, length, name, cluster, fmt.Sprintf("m%d", i+1))
	}
	if d.chance(60) {
		d.inject(d.at+d.between(length/2, length), 0, "Compact", cluster, "")
	}
	d.at += length + d.between(15*d.space.timing().Election, 25*d.space.timing().Election)
}

// slowMember makes the watched member slightly slow, or makes it ignore progress requests. Neither is a reason for the manager to fail
// over.
func slowMember(d *drawer, cluster string) {
	t := d.space.timing()
	length := d.lengthOf(spanKeepAlive)
	if d.chance(35) {
		d.inject(d.at, length, "DropProgressRequests", cluster, harness.RoleWatched)
	} else {
		slow := pick(d, []string{"DelayClients", "DelayClients", "SlowApply", "SlowApply", "DelayWatch"})
		delay := d.between(t.Heartbeat/2, t.Heartbeat).String()
		d.add(d.at, length, Inject{Fault: mustParseFault(slow, cluster+"/"+harness.RoleWatched, delay)})
	}
	d.at += length
}

// faultWhileIdle pauses the workload and adds a fault during the pause, usually one that ends a watch.
func faultWhileIdle(d *drawer, cluster string) {
	length := d.lengthOf(spanKeepAlive + d.weighted(70, 25, 5))
	at := d.at + d.between(0, length/3)
	for _, c := range d.names() {
		if c == cluster || d.chance(30) {
			d.add(d.at, length, Rest{Cluster: c})
		}
	}
	name := pick(d, []string{
		"Reset", "Reset", "Reset", "Restart", "Kill", "DropProgressRequests", "DropProgress", "HalfOpen", "HangDisk",
		"Blackhole", d.kind().Name,
	})
	d.inject(at, d.lengthOf(d.weighted(50, 30, 20)), name, cluster,
		pick(d, []string{harness.RoleWatched, harness.RoleWatched, harness.RoleWatched, harness.RoleLeader}))
	d.at += length
}

// reloadList adds reloads that reorder the clusters, or remove one and add it back. Sometimes it instead adds ten quick reloads that change
// only the order.
func reloadList(d *drawer, cluster string) {
	if len(d.s.Clusters) == 1 {
		return
	}
	at := d.at
	if d.chance(30) {
		for range 10 {
			d.add(at, 0, Apply{Names: d.shuffled()})
			at += d.between(0, d.space.timing().Heartbeat)
		}
		return
	}
	for range 1 + d.weighted(50, 30, 20) {
		d.add(at, 0, Apply{Names: d.subset(cluster)})
		at += d.gap()
	}
	d.add(at+d.gap(), 0, Apply{Names: d.shuffled()})
}

// removeDuringFault removes a cluster from the manager during a fault, and adds it back before or after the fault ends.
func removeDuringFault(d *drawer, cluster string) {
	length := d.lengthOf(spanRecovery + d.weighted(40, 40, 20))
	name := pick(d, []string{"HangDisk", "Blackhole", "Freeze", "Isolate", d.kind().Name})
	if d.chance(40) {
		for i := range d.size(cluster) {
			d.inject(d.at, length, pick(d, []string{name, "Blackhole"}), cluster, fmt.Sprintf("m%d", i+1))
		}
	} else {
		d.inject(d.at, length, name, cluster, harness.RoleWatched)
	}
	others := slices.DeleteFunc(d.shuffled(), func(n string) bool { return n == cluster })
	if len(others) == 0 {
		return
	}
	at := d.at + d.between(0, length)
	d.add(at, 0, Apply{Names: others})
	d.add(at+d.length(), 0, Apply{Names: d.shuffled()})
}

// leaseDisruption disrupts the manager's lease, or the requests that maintain it, for up to a TTL or longer. Usually one member stays
// healthy. Sometimes a reload then removes the cluster while leases that the manager has lost track of are still alive.
func leaseDisruption(d *drawer, cluster string) {
	t := d.space.timing()
	at := d.at + d.between(0, t.Refresh)
	length := d.lengthOf(spanQuarantine + d.weighted(50, 50))
	if d.chance(70) {
		// Remove the manager's keys, so that it must write them again during the fault.
		d.inject(at+d.between(0, length/4), 0, pick(d, []string{"LoseLease", "LoseLease", "DeleteKeys"}), cluster, "")
	}
	members := d.Perm(d.size(cluster))
	if len(members) > 1 && d.chance(60) {
		members = members[1:]
	}
	switch d.weighted(40, 30, 30) {
	case 0:
		name := pick(d, []string{"HangDisk", "Blackhole", "Freeze", "Kill", "Refuse"})
		d.inject(at, d.lengthOf(spanLease), name, cluster, pick(d, []string{harness.RoleLeader, "m1", "m1"}))
	case 1:
		for _, i := range members {
			d.inject(at, length, "DropKeepAlives", cluster, fmt.Sprintf("m%d", i+1))
		}
	case 2:
		kind := pick(d, []string{"DropAnswer", "DropAnswer", "FailRequest"})
		method := pick(d, []string{"LeaseGrant", "LeaseGrant", "LeaseGrant", "Put", "Txn", "LeaseRevoke"})
		for _, i := range members {
			d.add(at, length, Inject{Fault: mustParseFault(kind, fmt.Sprintf("%s/m%d", cluster, i+1), method)})
		}
	}
	if without := slices.DeleteFunc(d.names(), func(n string) bool { return n == cluster }); len(without) > 0 && d.chance(40) {
		at += d.between(length/2, length+t.LeaseTTL/2)
		d.add(at, 0, Apply{Names: without})
		d.add(at+d.length(), 0, Apply{Names: d.shuffled()})
	}
}

// flapping adds the same short fault three to six times in a row.
func flapping(d *drawer, cluster string) {
	k := d.kind()
	on := d.member(k, cluster)
	at := d.at
	for range 3 + d.IntN(4) {
		length := d.lengthOf(d.weighted(40, 60))
		d.inject(at, length, k.Name, cluster, on)
		at += length + d.gap()
	}
}

// staggeredRecovery makes all members of a cluster fail together, and recover one after another.
func staggeredRecovery(d *drawer, cluster string) {
	name := pick(d, []string{"Kill", "Kill", "Freeze", "Blackhole", "HangDisk", "FailDisk", "Isolate"})
	length := d.lengthOf(spanRecovery + d.weighted(30, 30, 20, 20))
	for _, i := range d.Perm(d.size(cluster)) {
		d.inject(d.at, length, name, cluster, fmt.Sprintf("m%d", i+1))
		length += d.gap()
	}
}

// twoManagers runs a second manager for a while, and cuts off or delays one of the two. The second manager starts while no fault is active,
// because otherwise the harness could not require it to start successfully.
func twoManagers(d *drawer, cluster string) {
	t := d.space.timing()
	d.at = max(d.at, d.s.End()+10*t.Election)
	length := d.lengthOf(spanLease)
	at := d.at + d.between(0, t.LeaseTTL/2)
	d.add(d.at, length+d.lengthOf(spanQuarantine), Rival{})
	switch d.weighted(35, 35, 30) {
	case 0:
		d.inject(at, length, "BlackholeManager", cluster, "")
	case 1:
		// Responses arrive late but within the request timeout. A lock holder that counts its TTL from the response, and not from the
		// request, then trusts its lease for too long.
		late := d.between(t.RequestTimeout/5, t.RequestTimeout*2/5)
		d.add(at, length, Inject{Fault: mustParseFault("DelayManager", cluster, "1", late.String())})
		d.inject(at+length/3, length, "BlackholeManager", cluster, "")
	case 2:
		d.inject(at, length, pick(d, []string{"HangDisk", "Freeze", "Isolate", d.kind().Name}), cluster,
			pick(d, []string{harness.RoleLeader, harness.RoleWatched}))
	}
}

// elections moves the leadership at regular intervals, usually too fast for a client that waits for it to settle. A quiet period follows.
func elections(d *drawer, cluster string) {
	if d.size(cluster) == 1 {
		return
	}
	t := d.space.timing()
	pause := d.between(t.Election/2, 3*t.Election/2)
	if d.chance(30) {
		pause = d.between(2*t.Election, 8*t.Election)
	}
	for range 5 + d.IntN(4) {
		d.inject(d.at, d.lengthOf(spanBrief), pick(d, []string{
			"MoveLeader", "MoveLeader", "MoveLeader", "MoveLeader", "MoveLeader",
			"Restart",
		}),
			cluster, "")
		d.at += pause
	}
	d.at += d.between(10*t.Election, 20*t.Election)
}

// membership adds one to three membership changes, and then a fault on the watched member.
func membership(d *drawer, cluster string) {
	t := d.space.timing()
	at := d.at
	for range 1 + d.weighted(40, 30, 30) {
		d.inject(at, 0, pick(d, []string{"AddMember", "AddMember", "RemoveMember", "WipeAndRejoin", "RollingRestart"}), cluster, "")
		at += d.between(6*t.Election, 12*t.Election)
		if d.chance(30) {
			d.add(at, 0, Apply{Names: d.shuffled()})
		}
	}
	at += d.between(0, t.Sync+5*t.Election)
	d.inject(at, d.length(), pick(d, []string{"Kill", "Freeze", "HangDisk", "MisadvertiseMember", "Blackhole"}), cluster,
		harness.RoleWatched)
}

// credentials changes certificates, passwords or tokens, and then cuts the connections that were made with the old ones.
func credentials(d *drawer, cluster string) {
	name := pick(d, []string{
		"RotateCertificates", "RotateCertificates", "ChangePassword", "ExpireTokens", "ExpireTokens",
		"ExpireCertificates",
	})
	length := d.length()
	d.inject(d.at, length, name, cluster, "")
	cut := d.at + d.between(0, length)
	blink := d.lengthOf(spanBrief)
	for i := range d.size(cluster) {
		d.inject(cut, blink, pick(d, []string{"Reset", "Reset", "Kill"}), cluster, fmt.Sprintf("m%d", i+1))
	}
	if faultkind.Of(name).Is(faultkind.Reload) {
		d.add(d.at+length, 0, Apply{Names: d.shuffled()})
		d.inject(d.at+length+d.length(), blink, "Reset", cluster, harness.RoleWatched)
	}
}

// restoreFromBackup takes a backup of a cluster, and later restores the cluster from it.
func restoreFromBackup(d *drawer, cluster string) {
	if !d.inject(d.at, 0, "Backup", cluster, "") {
		return
	}
	d.keepQuorum = false // a restore stops every member
	at := d.at + d.lengthOf(spanKeepAlive)
	if d.chance(40) {
		length := d.length()
		for i := range d.size(cluster) {
			d.inject(at, length, "Reset", cluster, fmt.Sprintf("m%d", i+1))
		}
		at += d.between(0, length)
	}
	d.inject(at, 0, "Restore", cluster, "")
	d.at = at + d.between(12*d.space.timing().Election, 20*d.space.timing().Election)
}

// closeDuringFault closes the manager while clusters have faults. It comes last, since nothing can be checked afterwards.
func closeDuringFault(d *drawer, cluster string) {
	length := d.lengthOf(spanDetection + d.weighted(30, 40, 30))
	for _, c := range d.names() {
		if c != cluster && !d.chance(80) {
			continue
		}
		name := pick(d, []string{"Blackhole", "Blackhole", "Blackhole", "Freeze", "Freeze", "HalfOpen", "HangDisk", "Kill"})
		for i := range d.size(c) {
			d.inject(d.at, length, name, c, fmt.Sprintf("m%d", i+1))
		}
	}
	d.add(d.at+d.between(0, length), 0, Close{})
}
