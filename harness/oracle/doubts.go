package oracle

import (
	"fmt"
	"slices"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	runstate "github.com/stormwatch/stormwatch/harness/internal/model/run"
	"github.com/stormwatch/stormwatch/harness/internal/model/trouble"
	"github.com/stormwatch/stormwatch/harness/record"
)

// An excuse keeps a check from failing, but does not earn a pass. This file finds the waits that were too long, and only excused.

// doubts returns a verdict for each check that has not failed, and has excused such a wait.
func (m *manager) doubts(judged []record.Verdict) (verdicts []record.Verdict) {
	for _, doubt := range []struct {
		check Oracle
		name  string
		find  func(*tenure) string
	}{
		{Freshness{}, runstate.Recovery.String(), (*tenure).excusedStall},
		{IdleTimeout{}, runstate.IdleTimeoutReported.String(), (*tenure).excusedSilence},
		{OwnKeys{}, OwnKeys{}.Name(), (*tenure).excusedAbsence},
	} {
		hasFailed := func(v record.Verdict) bool { return v.Oracle == doubt.check.Name() && v.Outcome == record.Failed }
		if m.Beside > 0 || !m.isJudgedBy(doubt.check) || slices.ContainsFunc(judged, hasFailed) {
			continue
		}

		for _, t := range m.tenures {
			if why := doubt.find(t); why != "" {
				v := record.Verdict{Oracle: doubt.name, Outcome: record.NotAsked, Rule: rule.Untested, Cluster: t.cluster, Evidence: why}
				verdicts = append(verdicts, m.attribute(v))
				break
			}
		}
	}
	return verdicts
}

// excusedStall describes a view that stalled while reads were too slow for any client, although another watch got the update.
func (t *tenure) excusedStall() string {
	if t.noViewReason() != "" {
		return ""
	}

	for _, p := range t.points() {
		during, isUnreadable := trouble.Union(t.times.Unreadable).At(p.At)
		if !isUnreadable || p.Staleness <= t.Bounds().Failover() {
			continue
		}

		if t.times.GotUpdate(span{From: p.At - p.Staleness, To: p.At - t.Bounds().Failover()}) {
			return fmt.Sprintf("failover, since %s from %s to %s, while the view of %s was stalling",
				during.Why, record.Stamp(during.From), record.Stamp(during.To), t.cluster)
		}
	}
	return ""
}

// excusedSilence describes a range that a fault kept silent for longer than the idle timeout, while the client did not give up a watch of
// it. A report explains that, unless the client has ended the watches of other ranges only.
func (t *tenure) excusedSilence() string {
	log := t.DeliveryLog(t.cluster)
	if log == nil || t.Timing.IdleTimeout == 0 {
		return ""
	}

	late := t.Bounds().IdleLate()
	due := t.Timing.IdleTimeout + late
	var silenced spans // a member that is down or refuses breaks the stream, which a client can notice without a timer
	for _, cut := range t.times.Cut {
		if cut.DropsResponses {
			silenced = trouble.Union(silenced, []span{cut.Span})
		}
	}

	for _, quiet := range log.Silences(t.To) {
		during := span{From: quiet.From, To: quiet.To}
		isDue := during.Length() > due && silenced.Contains(during.From+due)
		if !isDue || during.From < t.From || t.OfThing(record.Watch{Key: quiet.Key}) {
			continue
		}

		hasError := slices.ContainsFunc(t.Errors, func(e record.ViewError) bool {
			return e.Cluster == t.cluster && (spans{during}).Contains(e.At)
		})
		endsOther := slices.ContainsFunc(log.Watches, func(w delivery.Watch) bool {
			isEarly := w.Cancelled && during.From < w.Closed && w.Closed < during.To-due
			return isEarly && hasIdleReport(t.manager, t.cluster, span{From: w.Closed - late, To: w.Closed + late})
		})
		if !hasError || endsOther {
			return fmt.Sprintf("whether its watch of %s has an idle timer: that got nothing for %s, and was not given up",
				quiet.Range, brief(during.Length()))
		}
	}
	return ""
}

// excusedAbsence describes an own key that was missing for too long while any client could have written it. Each change in the cluster
// starts its limit again.
func (t *tenure) excusedAbsence() string {
	unwritable := trouble.Union(t.noLease, t.times.Recovery, t.times.ReadOnly, t.times.ClientFaults, t.startup())
	for _, s := range t.missingKeys() {
		for _, part := range unwritable.Without(span{From: s.from, To: s.to}) {
			if part.Length() > t.Bounds().Registered()+t.observeLag() {
				return fmt.Sprintf("whether a key returns in time: %s for %s, but each further fault started its limit again",
					s.what, brief(part.Length()))
			}
		}
	}
	return ""
}
