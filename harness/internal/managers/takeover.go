package managers

import (
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/cluster"
	"github.com/stormwatch/stormwatch/harness/record"
)

// TakenOver reports whether, at an instant or later, another manager has owned a lock that it took over from the manager with the number
// from. The takeover must follow the first fault, or that manager's Close.
func (g *Group) TakenOver(c *cluster.Cluster, from int, at time.Duration) bool {
	var former, others []record.Ownership
	since := at
	for _, m := range g.list {
		m.Recorder.Look(func(r *record.Record) {
			if m.Number == from {
				former, since = claimsIn(r, c.Name()), min(since, r.Disturbed(), r.Ended(r.ManagerClose))
			} else {
				others = append(others, claimsIn(r, c.Name())...)
			}
		})
	}
	return slices.ContainsFunc(others, func(o record.Ownership) bool { return o.To >= at && succeeds(o, former, since) })
}

// claimsIn returns a manager's claims in a cluster. Those that last end at the end of the record.
func claimsIn(r *record.Record, cluster string) (claims []record.Ownership) {
	for _, o := range r.Owned {
		if o.Cluster == cluster {
			o.To = r.OwnedUntil(o)
			claims = append(claims, o)
		}
	}
	return claims
}

// succeeds reports whether a claim has replaced one of the former ones after since. A manager's heartbeat or shard has not. The sampled
// claims of managers that take short turns overlap, so a claim may be older than since if a former one lasted until then.
func succeeds(claim record.Ownership, former []record.Ownership, since time.Duration) bool {
	return slices.ContainsFunc(former, func(f record.Ownership) bool {
		return f.Thing == claim.Thing && (claim.From >= since || f.To >= since)
	})
}
