package soak

import (
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
	"github.com/stormwatch/stormwatch/harness/record"
)

// outlastedKinds returns [Line.Outlasted] for a run. It ignores a fault that neither hit a watched member nor made the view stall. It also
// ignores the outages of the cluster.
func outlastedKinds(rec *record.Record) map[string]bool {
	outlasted := map[string]bool{}
	recoveries := rec.AllRecoveries("")
	for _, f := range rec.Faults {
		if faultkind.Of(f.Name).Is(faultkind.Once) {
			continue
		}

		outages := disruption.Union(rec.Disruptions(f.Scope.Cluster).Outages)
		for _, r := range recoveries {
			isOfFault := r.Cluster == f.Scope.Cluster && f.From <= r.From && r.From < rec.Ended(f.To)
			if !isOfFault || outages.Contains(r.From+r.Waited/2) {
				continue
			}

			beganStall := r.From == f.From && len(r.Stalls) > 0 && r.Stalls[0].From >= r.From
			if beganStall || hitWatch(rec, f) {
				noteLength(outlasted, f.Name, r)
			}
		}
	}
	return outlasted
}

// noteLength updates outlasted[kind] from one recovery. It sets true if the fault lasted long enough to show whether the view recovers, and
// false if the fault ended too early for that and no other fault of the kind was long enough.
func noteLength(outlasted map[string]bool, kind string, r disruption.Recovery) {
	stalled := len(r.Stalls) > 0
	recovered := r.Lasting() >= 0
	switch {
	case r.Late, r.Waited > r.Limit, stalled && recovered && !r.Healed:
		outlasted[kind] = true
	case stalled && !recovered && !outlasted[kind]:
		outlasted[kind] = false
	}
}

// hitWatch reports whether the manager had a watch on a member that the fault affects, just before the fault began.
func hitWatch(rec *record.Record, f record.Fault) bool {
	return slices.ContainsFunc(rec.WatchedAt(f.Scope.Cluster, f.From-1), func(m string) bool { return slices.Contains(f.Hurt(), m) })
}

// describeTooShort names the kinds of faults that were never long enough; empty if there are none.
func describeTooShort(outlasted map[string]bool) string {
	var names []string
	for kind, longEnough := range outlasted {
		if !longEnough {
			names = append(names, kind)
		}
	}
	if len(names) == 0 {
		return ""
	}

	slices.Sort(names)
	return "whether it recovers during " + strings.Join(names, ", ") + ": its view stalled, but no such fault outlasted its limit"
}
