package record

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
)

// Loss is a period in which a cluster could not serve the manager.
type Loss struct {
	Cluster  string
	Of       Lost
	From, To time.Duration
}

// Lost is what was lost.
type Lost string

const (
	// LostQuorum means that no majority of the members could work together and serve requests.
	LostQuorum Lost = "quorum"
	// LostReach means that the control client could not read, for longer than a request may take.
	LostReach Lost = "reach"
	// LostWrites means that the cluster refused writes, while reads and watches continued.
	LostWrites Lost = "writes"
)

// Lost reports whether a cluster is currently out of reach, or has lost its quorum or its writes to the faults in force.
func (r *Record) Lost(cluster string, of Lost) bool {
	switch of {
	case LostQuorum:
		return !r.QuorumAfter(cluster, nil, nil)
	case LostWrites:
		return slices.ContainsFunc(r.FaultsOn(cluster), func(f Fault) bool { return f.To < 0 && f.Scope.ReadOnly })
	}
	return slices.ContainsFunc(r.Trouble(cluster).Unreadable, func(s trouble.Span) bool { return s.To == r.End })
}

// Unserved reports whether the control client was unable to read, or to hold a lease, at any time since an instant.
func (r *Record) Unserved(cluster string, since time.Duration) bool {
	times := r.Trouble(cluster)
	return slices.ContainsFunc(slices.Concat(times.Unreadable, times.NoLease), func(s trouble.Span) bool { return s.To >= since })
}

// QuorumAfter reports whether a cluster would have a quorum, with the faults in force, after members have joined and left it. It is for
// planning faults, not for judging: the control client decides what a manager could have known.
//
// A quorum is a majority of members that are not crippled and can all reach each other. A pair that is cut in one direction counts as cut:
// raft may work in spite of it, but not reliably. A cluster has few members, so this simply tries every set.
func (r *Record) QuorumAfter(cluster string, joined, left []string) bool {
	c, _ := r.Cluster(cluster)
	members := slices.DeleteFunc(slices.Concat(c.Members, joined), func(m string) bool {
		return slices.Contains(c.Gone, m) || slices.Contains(left, m)
	})
	broken := func(from, to string) bool {
		return slices.ContainsFunc(r.FaultsOn(cluster), func(f Fault) bool {
			return f.To < 0 && (f.Touches(cluster, from, Crippled) || slices.Contains(f.Scope.Cut, [2]string{from, to}))
		})
	}
	for bits := range 1 << len(members) {
		var set []string
		for i, m := range members {
			if bits&(1<<i) != 0 {
				set = append(set, m)
			}
		}
		works := !slices.ContainsFunc(set, func(m string) bool {
			return slices.ContainsFunc(set, func(other string) bool { return broken(m, other) })
		})
		if 2*len(set) > len(members) && works {
			return true
		}
	}
	return false
}
