package record

import (
	"cmp"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/faultkind"
)

// FaultsOn returns the faults that affect this manager's use of the cluster. That includes faults on the manager itself, which affect all
// of its clusters. It excludes faults that target only another manager.
func (r *Record) FaultsOn(cluster string) (on []Fault) {
	for _, f := range r.Faults {
		if (f.Scope.Cluster == cluster || f.Scope.Itself()) && (f.Scope.Manager == 0 || f.Scope.Manager == r.Manager) {
			on = append(on, f)
		}
	}
	return on
}

// Disruptions returns the periods in which the cluster was disrupted for this manager: its faults, its outages, and the time that the
// manager gets to recover from them. Each call computes them anew from the record.
func (r *Record) Disruptions(cluster string) disruption.Times {
	input := r.observations(cluster)
	for _, f := range r.FaultsOn(cluster) {
		during := disruption.Span{From: f.From, To: r.Ended(f.To), Why: f.Text}
		if f.Scope.Itself() {
			input.ManagerFaults = append(input.ManagerFaults, during)
		}
		if f.Scope.ReadOnly {
			input.ReadOnly = append(input.ReadOnly, during)
		}
		for _, m := range f.Scope.Members {
			memberFault := disruption.MemberFault{
				Span: during, Member: m.Member, Delays: f.Scope.Harm.Has(faultkind.DelaysEvents),
				Unreachable: m.Effect&Unreachable != 0, DropsResponses: m.Effect&Silent != 0, Withheld: m.Effect&Withheld != 0,
			}
			switch f.Bound.Name {
			case UserLimit:
				memberFault.UserLimit = f.Bound.Recovery
			// The keepalive that we recommend needs all of DeadConnection, so allow one request timeout more.
			case disruption.KeepaliveBound:
				memberFault.UserLimit = input.DeadConnection() + input.Timing.RequestTimeout
			}
			input.MemberFaults = append(input.MemberFaults, memberFault)
		}
	}
	inReach := r.faultsInReach(cluster)
	for _, f := range inReach {
		input.Faults = append(input.Faults, disruption.Span{From: f.From, To: r.Ended(f.To), Why: f.Text})
	}
	for _, s := range r.Restores {
		if s.Cluster == cluster {
			input.Restored = append(input.Restored, s.At)
		}
	}
	for _, c := range r.TargetChanges {
		if c.Cluster == cluster {
			input.TargetChanges = append(input.TargetChanges, c.At)
		}
	}
	times := disruption.Compute(input)
	r.addRecoveryPeriods(cluster, &times)
	for i, f := range inReach {
		if f.Bound.Lasting > 0 {
			times.Late = append(times.Late, disruption.Lag{Span: input.Faults[i], Delay: f.Bound.Lasting})
		}
	}
	times.Late = append(times.Late, r.samplingLag(cluster)...)
	return times
}

// observations returns what a cluster's control client observed through its reads, watches and leases.
func (r *Record) observations(cluster string) disruption.Observations {
	all := disruption.Observations{Bounds: r.Bounds(), End: r.End}
	type revision struct {
		history int
		number  int64
	}
	committed := map[revision]time.Duration{}
	for _, c := range r.Commits {
		if c.Cluster == cluster && !c.Restored {
			committed[revision{c.History, c.Revision}] = c.At
		}
	}
	for _, s := range r.ControlReads {
		if s.Cluster != cluster {
			continue
		}

		a := disruption.Answer{Member: s.Member, Sent: s.Sent, Answered: s.Answered, Endpoints: s.Endpoints}
		update := revision{r.History(cluster, s.Answered), s.Revision}
		switch at, known := committed[update]; {
		case s.Lease:
			all.Leases = append(all.Leases, a)
		case s.Revision == 0:
			all.Reads = append(all.Reads, a)
		case known: // an update that is not in Commits is of a kind that the manager does not show
			a.Sent = min(at, a.Answered)
			// The commit time is when the writer got its response. If a member delivered the update before that, the update was committed
			// by then, so use the earlier time for the other members too.
			committed[update] = a.Sent
			all.Updates = append(all.Updates, a)
		}
	}
	bySent := func(a, b disruption.Answer) int { // among requests sent at the same time, the first to be answered comes last
		return cmp.Or(cmp.Compare(a.Sent, b.Sent), cmp.Compare(uint64(b.Answered), uint64(a.Answered)), cmp.Compare(a.Member, b.Member))
	}
	slices.SortStableFunc(all.Reads, bySent)
	slices.SortStableFunc(all.Updates, bySent)
	slices.SortStableFunc(all.Leases, bySent)
	return all
}
