package scenarios

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// currentOwner returns the number of the manager that holds the lock. That is normally the first manager, but in real time it may have lost
// the lock while the rival started.
func currentOwner(w *harness.World) int {
	if snapshot := w.Snapshot(); len(currentClaims(snapshot, firstManager)) == 0 && len(currentClaims(snapshot, rival)) > 0 {
		return rival
	}
	return firstManager
}

// leaseLeft returns the time until the first of a manager's Kubernetes Lease objects expires. held is false if the manager holds none.
func leaseLeft(w *harness.World, manager int) (left time.Duration, held bool) {
	snapshot := w.Snapshot()
	for _, o := range currentClaims(snapshot, manager) {
		if o.Granted && (!held || o.Until-snapshot.End < left) {
			left, held = o.Until-snapshot.End, true
		}
	}
	return left, held
}

// currentClaims returns the locks that a manager holds in alpha now. If several replicas compete for some Kubernetes Lease objects, only
// those count as locks. Any other Lease object is taken to be a heartbeat, and is left out.
func currentClaims(snapshot *record.Record, manager int) (claims []record.Ownership) {
	var contended []string
	for _, other := range snapshot.Others {
		for _, key := range other.Kubernetes.LeaseObjects {
			if slices.Contains(snapshot.Kubernetes.LeaseObjects, key) {
				contended = append(contended, key)
			}
		}
	}
	for _, m := range append(snapshot.Others, snapshot) {
		for _, o := range m.Owned {
			heartbeat := o.Granted && len(contended) > 0 && !slices.Contains(contended, o.Key)
			if m.Manager == manager && o.Cluster == "alpha" && m.OwnedUntil(o) >= snapshot.End && !heartbeat {
				claims = append(claims, o)
			}
		}
	}
	return claims
}
