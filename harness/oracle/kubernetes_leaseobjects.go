package oracle

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/extensions/kubernetes/judge/kube/objects"
	"github.com/stormwatch/stormwatch/harness/record"
)

// A controller may hold several Lease objects: one for each shard, or a heartbeat beside its election. Unless the user has named those that
// count, the replicas' requests decide.

// isExplicit reports whether the user specified the claim, as opposed to a Lease object that was found in the audit log.
func (o *ownership) isExplicit() bool { return !o.Granted || slices.Contains(o.owner.Things, o.Key) }

// hasRivalFor reports whether another replica has used a Lease object.
func (m *manager) hasRivalFor(key string) bool {
	return slices.ContainsFunc(m.all, func(other *manager) bool { return other != m && slices.Contains(other.LeaseObjects, key) })
}

// dropUncontended drops the Lease objects that only one replica uses, if replicas contend for any other.
func dropUncontended(all []*ownership) []*ownership {
	alone := func(o *ownership) bool { return !o.owner.hasRivalFor(o.Key) }
	if !slices.ContainsFunc(all, func(o *ownership) bool { return o.Granted && !alone(o) }) {
		return all
	}
	return slices.DeleteFunc(all, func(o *ownership) bool { return !o.isExplicit() && alone(o) })
}

// shards maps an object, by resource and name, to the keys of the Lease objects that it belongs to.
type shards map[[2]string][]string

// shardsOf assigns each object to the Lease objects that were held at all its writes before the first fault.
func shardsOf(managers []*manager, all []*ownership) shards {
	of, first := shards{}, objects.FirstFault(managers[0].Record)
	for _, m := range managers {
		for _, d := range m.Deeds {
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

// heldAt returns the keys of the unnamed Lease objects that a replica held at an instant.
func (m *manager) heldAt(all []*ownership, at time.Duration) (keys []string) {
	for _, o := range all {
		if o.owner == m && !o.isExplicit() && between(at, o.From, o.to) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// covers reports whether a Lease object entitles its holder to a write. Any does if the object belongs to none.
func (s shards) covers(key string, d record.Deed) bool {
	keys := s[[2]string{d.Resource, d.Name}]
	return len(keys) == 0 || slices.Contains(keys, key)
}
