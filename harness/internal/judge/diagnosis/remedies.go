package diagnosis

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// A remedy makes a client leave a bad member, without a change to its logic. These names are saved in files and typed by users.
// Protect is not for production, so only explain names it.
const (
	Protect = "protect"
	HAProxy = "haproxy"
)

// remedyTime is how long either remedy may take to leave a member.
const remedyTime = 6 * time.Second

// remedies returns the remedies for a failure about failover, the cheapest first. Both check members with a linearizable request, so they
// help only if the client's member fails that check while another passes it.
func (f *failure) remedies() []string {
	if f.Replica { // it has no connection to etcd
		return nil
	}

	member, fault, ok := f.stuckOn()
	tooSlow := fault.Allowance.Name == record.Promised && fault.Allowance.Recovery < remedyTime
	if !ok || tooSlow || !f.hasServingMember(f.membersAt(fault.From)) {
		return nil
	}

	var list []string
	if f.knowsOtherMember(member) {
		list = append(list, Protect)
	}
	if !leavesHalfOpen(fault) { // HAProxy checks on new connections, and those work
		list = append(list, HAProxy)
	}
	return list
}

// stuckOn returns the member that held the client up, if a fault kept it from answering linearizable requests.
func (f *failure) stuckOn() (member string, fault record.Fault, ok bool) {
	suspects := f.members()
	if watch, _, found := f.badWatch(); found {
		suspects = []string{watch.Member}
	}

	for _, member := range suspects {
		for _, fault := range f.faultsOnMember(member) {
			if f.stallsMember(fault, member) || f.dropsTraffic(fault, member) {
				return member, fault, true
			}
		}
	}
	return "", record.Fault{}, false
}

// membersAt returns the cluster's members at an instant. Neither remedy learns of one that joins later.
func (f *failure) membersAt(at time.Duration) []string {
	cluster, _ := f.Cluster(f.v.Cluster)
	present := map[string]bool{}
	for _, b := range f.Beliefs {
		if b.Cluster == cluster.Name && b.At <= at {
			removed := b.Down && slices.Contains(cluster.Gone, b.Member)
			present[b.Member] = !removed
		}
	}

	return slices.DeleteFunc(slices.Clone(cluster.Members), func(member string) bool { return !present[member] })
}

// hasServingMember reports whether a majority of some members worked at the failure, and the client could use one of those.
func (f *failure) hasServingMember(members []string) bool {
	working := 0
	usable := false
	for _, member := range members {
		faults := f.faultsOnMember(member)
		stalls := func(fault record.Fault) bool { return f.stallsMember(fault, member) }
		if slices.ContainsFunc(faults, stalls) {
			continue
		}

		working++
		usable = usable || !slices.ContainsFunc(faults, func(fault record.Fault) bool {
			return fault.Touches(f.v.Cluster, member, record.Unreachable) || fault.Touches(f.v.Cluster, member, record.Withheld)
		})
	}
	return usable && working > len(members)/2
}

// stallsMember reports whether a fault on a member keeps it from following its cluster.
func (f *failure) stallsMember(fault record.Fault, member string) bool {
	return fault.Touches(f.v.Cluster, member, record.Crippled) || len(fault.Scope.Cut) > 0
}

// knowsOtherMember reports whether the client has ever connected to another member. clientv3 connects to each of its endpoints.
func (f *failure) knowsOtherMember(member string) bool {
	return slices.ContainsFunc(f.Connections, func(c record.Connection) bool { return c.Cluster == f.v.Cluster && c.Member != member })
}
