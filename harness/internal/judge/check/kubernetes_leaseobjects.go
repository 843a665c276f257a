package check

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/objects"
)

// A Kubernetes controller may hold several Lease objects, such as one for each shard, or a heartbeat in addition to its leader election.
// Unless the user has named the Lease objects that matter, this file infers them from the replicas' requests.

// isExplicit reports whether the claim was reported by the manager or concerns a lock that the user named. It is false for a Lease object
// that the harness only discovered in the API server's audit log.
func (o *ownership) isExplicit() bool {
	return !o.Granted || slices.Contains(o.owner.LockPrefixes, o.Key)
}

// hasRivalFor reports whether another replica has used the Lease object with the given etcd key.
func (m *manager) hasRivalFor(key string) bool {
	return slices.ContainsFunc(m.all, func(other *manager) bool {
		return other != m && slices.Contains(other.Kubernetes.LeaseObjects, key)
	})
}

// dropUncontended removes the claims to Lease objects that only one replica uses, such as heartbeats, unless the user named them. It
// removes nothing if the replicas compete for no Lease object at all.
func dropUncontended(all []*ownership) []*ownership {
	alone := func(o *ownership) bool { return !o.owner.hasRivalFor(o.Key) }
	if !slices.ContainsFunc(all, func(o *ownership) bool { return o.Granted && !alone(o) }) {
		return all
	}
	return slices.DeleteFunc(all, func(o *ownership) bool { return !o.isExplicit() && alone(o) })
}

// shards maps each Kubernetes object, identified by resource and name, to the etcd keys of the Lease objects that entitle a replica to
// write it.
type shards map[[2]string][]string

// shardsOf infers which Lease objects guard each Kubernetes object: those that its writer held at every write to it before the first fault.
func shardsOf(managers []*manager, all []*ownership) shards {
	of, first := shards{}, objects.FirstFault(managers[0].Record)
	for _, m := range managers {
		for _, d := range m.Kubernetes.Writes {
			if d.Foreign || d.At >= first {
				continue
			}
			name, held := [2]string{d.Resource, d.Name}, m.heldAt(all, d.At)
			if before, written := of[name]; written {
				held = slices.DeleteFunc(held, func(key string) bool { return !slices.Contains(before, key) })
			}
			of[name] = held
		}
	}
	return of
}

// heldAt returns the keys of the Lease objects that the replica held at the given time, except those that the user named.
func (m *manager) heldAt(all []*ownership, at time.Duration) (keys []string) {
	for _, o := range all {
		if o.owner == m && !o.isExplicit() && between(at, o.From, o.to) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// covers reports whether the Lease object with the given key entitles its holder to the write d. If the written object belongs to no shard,
// every Lease object does.
func (s shards) covers(key string, d audit.Write) bool {
	keys := s[[2]string{d.Resource, d.Name}]
	return len(keys) == 0 || slices.Contains(keys, key)
}
