package record

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// faultsInReach returns the faults on a cluster that the manager may have noticed. Only these faults give the manager time to recover. A
// fault is left out if it affects only the clients of one member, and the manager had never dialed that member.
func (r *Record) faultsInReach(cluster string) []Fault {
	faults := r.FaultsOn(cluster)
	log := r.DeliveryLog(cluster)
	if log == nil || !r.hasAllDials(cluster) {
		return faults
	}

	return slices.DeleteFunc(faults, func(f Fault) bool { return faultkind.Of(f.Name).Is(faultkind.Local) && !r.hasDialed(log, f) })
}

// hasAllDials reports whether the record is certain to contain every connection of the manager to the cluster. That requires a run in
// virtual time with a single manager.
func (r *Record) hasAllDials(cluster string) bool {
	isAlone := r.Manager == 1 && len(r.Others) == 0
	isSeen := slices.ContainsFunc(r.Connections, func(c delivery.Connection) bool { return c.Cluster == cluster })
	return r.Timing.Virtual() && isAlone && isSeen
}

// hasDialed reports whether the manager had dialed a member that f affects before f ended. An idle connection counts too, because the
// manager may start to use it at any time.
func (r *Record) hasDialed(log *delivery.Log, f Fault) bool {
	meets := func(cluster, member string, at time.Duration) bool {
		return f.Touches(cluster, member, 0) && at <= r.Ended(f.To)
	}
	hasConnected := slices.ContainsFunc(r.Connections, func(c delivery.Connection) bool { return meets(c.Cluster, c.Member, c.Opened) })
	return hasConnected || slices.ContainsFunc(log.Uses, func(u delivery.Use) bool { return meets(f.Scope.Cluster, u.Member, u.At) })
}
