// Package excerpt chooses the few requests from a manager's history that explain a failure. It works in two steps: related.go finds the
// requests that concern the failure's key or lock, and this file keeps those that show how the failure came about.
//
// A failure gets no requests rather than unrelated ones. The choice never changes the outcome of a run.
package excerpt

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/disruption"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
)

const maxRows = 5

// A history has the requests of one manager to one cluster, and the failure that they may explain.
type history struct {
	*record.Record
	v   record.Verdict
	log *delivery.Log
	// The failure began at since, exceeded its limit at v.At, and lasted until until.
	since, until time.Duration
}

// Of returns the requests that explain a failed verdict, or nil if none do. r is the record of the first manager.
func Of(r *record.Record, v record.Verdict) *record.RequestTable {
	v.Cluster = cmp.Or(v.Cluster, v.Topic.Cluster)
	if isOfTrial(r, v) {
		v.Topic = trialTopic(r.Trial)
		v.Cluster = cmp.Or(v.Cluster, r.Clusters[0].Name)
		if v.Topic.Manager == 0 && len(r.Others) > 0 { // any of the managers may be at fault
			return nil
		}
	}
	number := cmp.Or(v.Topic.Manager, v.Manager, 1)
	all := append([]*record.Record{r}, r.Others...)
	i := slices.IndexFunc(all, func(m *record.Record) bool { return m.Manager == number })
	if i < 0 || all[i].DeliveryLog(v.Cluster) == nil {
		return nil
	}

	h := history{Record: all[i], v: v, log: all[i].DeliveryLog(v.Cluster), since: v.Topic.Since, until: v.At}
	for _, w := range v.Violations {
		if w.Cluster == v.Cluster && w.From <= v.At && v.At <= w.To {
			h.until = max(h.until, w.To)
		}
	}

	var table record.RequestTable
	var shown []delivery.Request
	switch v.Rule {
	case rule.TooManyRequests, rule.TooManyWatches, rule.RefusedRequest:
		h.until += h.Bounds().Window()
		shown = h.withCause(h.flood())
	case rule.ExtraWatches, rule.GrowingWatches:
		shown = h.milestones(slices.DeleteFunc(h.related(), func(q delivery.Request) bool { return !q.OpensWatch && !q.EndsWatch }))
	default:
		related := h.related()
		shown = h.milestones(related)
		table.Note = h.silenceAfter(related)
	}
	if full := h.log.RequestsFullAt; full > 0 && full <= h.until {
		table.Note = fmt.Sprintf("The log of requests was full at %s, so later requests are missing.", record.Stamp(full))
	}
	if len(shown) == 0 {
		return nil
	}

	slices.SortStableFunc(shown, func(a, b delivery.Request) int { return cmp.Compare(a.At, b.At) })
	for _, q := range shown {
		table.Rows = append(table.Rows, h.RequestRow(q))
	}
	table.Heading = h.heading(len(all) > 1)
	return &table
}

func (h history) heading(namesManager bool) string {
	switch namesCluster := len(h.Deliveries) > 1; {
	case namesManager && namesCluster:
		return fmt.Sprintf("Requests of %s to %s:", h.Who(), h.v.Cluster)
	case namesManager:
		return fmt.Sprintf("Requests of %s:", h.Who())
	case namesCluster:
		return fmt.Sprintf("Requests to %s:", h.v.Cluster)
	}
	return ""
}

// milestones returns at most maxRows of the related requests, in their order.
func (h history) milestones(related []delivery.Request) (shown []delivery.Request) {
	// last returns the index of the entry with the latest request among those that match, or -1.
	last := func(matches func(delivery.Request) bool) int {
		found := -1
		for i, q := range related {
			if matches(q) && (found < 0 || q.Last >= related[found].Last) {
				found = i
			}
		}
		return found
	}
	var chosen []int
	choose := func(i int) {
		if i >= 0 && len(chosen) < maxRows && !slices.Contains(chosen, i) {
			chosen = append(chosen, i)
		}
	}

	// Trouble does not count if a request has succeeded since then, before the failure began.
	var wasWell time.Duration
	if i := last(func(q delivery.Request) bool { return !q.IsTroubled() && q.At < h.since }); i >= 0 {
		wasWell = min(related[i].Last, h.since)
	}
	turn := slices.IndexFunc(related, func(q delivery.Request) bool { return q.IsTroubled() && q.Done >= wasWell && q.At <= h.v.At })
	atLimit := last(func(q delivery.Request) bool { return q.At <= h.v.At })
	if turn < 0 {
		turn = atLimit
	}
	if turn < 0 {
		return nil
	}

	choose(turn)
	choose(last(func(delivery.Request) bool { return true }))
	choose(last(func(q delivery.Request) bool { return q.OpensWatch && q.At <= h.v.At }))
	choose(last(func(q delivery.Request) bool {
		return !q.IsTroubled() && q.At < related[turn].At && isSameCall(q, related[turn])
	}))
	choose(last(func(q delivery.Request) bool { return q.Writes && q.At <= h.v.At }))
	// The remaining rows show the latest of what is still missing: other lines of code, then other calls, and then other outcomes.
	for _, isAlike := range []func(a, b delivery.Request) bool{isSameLine, isSameCall, isSameOutcome} {
		for range maxRows {
			choose(last(func(q delivery.Request) bool {
				isOldTrouble := q.IsTroubled() && slices.ContainsFunc(related, func(later delivery.Request) bool {
					isBeforeFailure := q.At < later.At && later.At < h.since
					return isBeforeFailure && !later.IsTroubled() && isSameCall(q, later)
				})
				return !isOldTrouble && !slices.ContainsFunc(chosen, func(i int) bool { return isAlike(q, related[i]) })
			}))
		}
	}

	slices.Sort(chosen)
	for _, i := range chosen {
		shown = append(shown, related[i])
	}
	return shown
}

func isSameLine(a, b delivery.Request) bool { return a.Site == b.Site }
func isSameCall(a, b delivery.Request) bool { return isSameLine(a, b) && a.Method == b.Method }

func isSameOutcome(a, b delivery.Request) bool {
	isSameError := a.Failed == b.Failed && (!a.Failed || a.Result == b.Result)
	return isSameCall(a, b) && a.IsTroubled() == b.IsTroubled() && isSameError
}

// flood returns the largest series of each call that makes up a good part of a flood.
func (h history) flood() (shown []delivery.Request) {
	type call struct {
		largest    delivery.Request
		most, sent float64
	}
	var calls []call
	var total float64
	for _, q := range h.log.Requests {
		isOfKind := q.OpensWatch == (h.v.Rule == rule.TooManyWatches) && (q.Failed || h.v.Rule != rule.RefusedRequest)
		overlap := min(q.Last, h.until) - max(q.At, h.v.At)
		if !isOfKind || overlap < 0 {
			continue
		}
		sent := float64(q.Count) * float64(overlap+1) / float64(q.Last-q.At+1)
		i := slices.IndexFunc(calls, func(c call) bool { return isSameOutcome(c.largest, q) })
		if i < 0 {
			i, calls = len(calls), append(calls, call{})
		}
		if sent > calls[i].most {
			calls[i].largest, calls[i].most = q, sent
		}
		calls[i].sent += sent
		total += sent
	}

	for _, c := range calls {
		if c.sent >= total/maxRows {
			shown = append(shown, c.largest)
		}
	}
	return shown
}

// withCause adds the request that may have set off a flood: the last one about the same keys that failed just before the flood began.
func (h history) withCause(flood []delivery.Request) []delivery.Request {
	if len(flood) == 0 || len(flood) == maxRows {
		return flood
	}
	first := flood[0]
	for _, q := range slices.Backward(h.log.Requests) {
		failedJustBefore := q.Failed && q.Done <= first.At && first.At-q.Done <= retryPause
		if failedJustBefore && slices.ContainsFunc(first.Keys, q.Touches) && !isSameOutcome(q, first) {
			return append([]delivery.Request{q}, flood...)
		}
	}
	return flood
}

// silenceAfter returns a note if the manager sent no related request for the rest of the failure. It returns "" unless that is certain.
func (h history) silenceAfter(related []delivery.Request) string {
	// A silence is worth a note only if it is longer than the manager's earlier pauses.
	from, longestPause := time.Duration(0), 2*time.Second
	for i, q := range related {
		if i > 0 {
			longestPause = max(longestPause, q.At-from)
		}
		longestPause = max(longestPause, q.Interval())
		from = max(from, q.Done)
	}
	// Only a request with a source line was seen inside the manager. A program is seen behind the faults, which may swallow its requests.
	isSeenInside := slices.ContainsFunc(related, func(q delivery.Request) bool { return q.Site != "" })
	// An entry that does not list its keys and leases, such as a stream that waits for a connection, may stand for a related request.
	mayHaveSent := slices.ContainsFunc(h.log.Requests, func(q delivery.Request) bool {
		isVague := namesNothing(q) && q.IsTroubled() || q.HasCoveringRange || q.LacksLeases
		return isVague && q.Done > from && q.At < h.until
	})
	hasEnded := slices.ContainsFunc(h.log.Lives, func(l delivery.Life) bool { return from <= l.Ended && l.Ended < h.until })
	wasStopped := disruption.Union(h.Disruptions(h.v.Cluster).ClientFaults).Overlaps(disruption.Span{From: from, To: h.until})
	until := min(h.until, h.Until(record.Tenure{To: -1}))
	if !isSeenInside || mayHaveSent || hasEnded || wasStopped || until-from <= longestPause {
		return ""
	}
	return fmt.Sprintf("It sent no request about these keys from %s to %s.", record.Stamp(from), record.Stamp(until))
}
