package excerpt

import (
	"cmp"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/internal/model/trial"
	"github.com/stormwatch/stormwatch/harness/record"
)

// related returns the requests that concern the failure, up to its end.
func (h history) related() (related []delivery.Request) {
	ranges, isHeld := h.keys()
	hasKey := func(q delivery.Request) bool {
		// A read of all services says nothing about the manager's own registration, although it includes that key.
		hasRange := slices.ContainsFunc(q.Keys, func(r delivery.Range) bool { return r.End != "" })
		isBroadRead := isHeld && !h.v.Topic.IsLock && !q.Writes && hasRange
		return slices.ContainsFunc(ranges, q.Touches) && !isBroadRead
	}
	var leases []int64
	for _, q := range h.log.Requests {
		if (isHeld && hasKey(q) && !q.HasCoveringRange) || h.wasHit(q) {
			leases = append(leases, q.Leases...)
		}
	}
	hasLease := func(q delivery.Request) bool {
		return len(q.Keys) == 0 && slices.ContainsFunc(q.Leases, func(id int64) bool { return slices.Contains(leases, id) })
	}

	tenure, _ := h.TenureAt(h.v.Cluster, h.v.At)
	if len(h.Tenures) > 0 && tenure.From == h.Tenures[0].From {
		tenure.From = 0 // a program sends its first requests before the harness begins to judge it
	}
	var possible []delivery.Request // the series of many keys or leases that may include the right one
	for _, q := range h.log.Requests {
		isRetry := namesNothing(q) && slices.ContainsFunc(related, func(earlier delivery.Request) bool { return retries(q, earlier) })
		isInTime := q.Done >= tenure.From && (q.At <= h.v.At || q.At < h.until)
		// The manager's cleanup explains no earlier failure.
		isCleanup := h.ManagerClose >= 0 && q.At >= h.ManagerClose && h.v.Rule != rule.ForeignKeyGone
		switch {
		case !isInTime || isCleanup:
		case hasKey(q) && !q.HasCoveringRange, hasLease(q), isRetry, h.wasHit(q):
			related = append(related, q)
		case hasKey(q), isHeld && q.LacksLeases && len(q.Keys) == 0:
			possible = append(possible, q)
		}
	}
	if len(related) == 0 {
		return possible
	}
	return related
}

// namesNothing reports whether a request has neither keys nor leases, like a grant that fails, or a stream that waits for a connection.
func namesNothing(q delivery.Request) bool { return len(q.Keys)+len(q.Leases) == 0 }

// retryPause is how soon after a failure a request counts as a reaction to it. clientv3 waits for up to 500 ms before it reopens a stream.
const retryPause = 600 * time.Millisecond

// retries reports whether q is an unsuccessful attempt to repeat an earlier request: it is the same call, or it begins as that request
// fails. A stream that waits for a connection can only repeat a request on the same kind of stream.
func retries(q, earlier delivery.Request) bool {
	followsFailure := earlier.Failed && earlier.Done <= q.At && q.At-earlier.Done <= retryPause
	isOtherStream := q.Stream != "" && q.Stream != earlier.Stream
	return q.IsTroubled() && (isSameCall(q, earlier) || followsFailure && !isOtherStream)
}

// keys returns the keys that the failure is about. isHeld means that the manager keeps them in etcd, so that their leases matter too.
func (h history) keys() (ranges []delivery.Range, isHeld bool) {
	topic := h.v.Topic
	switch {
	case topic.IsLock:
		for _, prefix := range h.LockPrefixes {
			if topic.Key == "" || strings.HasPrefix(topic.Key, prefix) {
				ranges = append(ranges, prefixRange(h.Hide(prefix)))
			}
		}
		return ranges, true
	case isOfTrial(h.Record, h.v):
		return h.trialKeys()
	case topic.Key != "":
		return []delivery.Range{{Key: h.Hide(topic.Key)}}, h.v.Check == rule.OwnKeys
	case h.v.Rule == rule.PromisedRecovery, h.v.Rule == rule.FailedProbes: // these concern the manager's data as a whole
		return h.log.Followed(), false
	}
	return nil, false
}

func prefixRange(prefix string) delivery.Range {
	return delivery.Range{Key: prefix, End: clientv3.GetPrefixRangeEnd(prefix)}
}

// isOfTrial reports whether v says that the managers have not recovered from the fault of a trial.
func isOfTrial(r *record.Record, v record.Verdict) bool {
	return r.Trial != nil && v.Check == rule.Recovery && (v.Rule == rule.NotBack || v.Rule == rule.Excess)
}

func trialTopic(t *trial.Record) record.Topic {
	topic := record.Topic{IsLock: t.LastGaps()[0].Fact == trial.Leaders, Manager: t.Manager, Since: cmp.Or(t.HitAt, t.From)}
	if len(t.WithoutLease) > 0 {
		topic.Manager = t.WithoutLease[0]
	}
	return topic
}

// trialKeys is like keys, for what the managers still lacked at the end of a trial.
func (h history) trialKeys() (ranges []delivery.Range, isHeld bool) {
	gap := h.Trial.LastGaps()[0]
	switch {
	case gap.Fact == trial.Change:
		return []delivery.Range{{Key: h.Trial.Changed.Key}}, false
	case gap.Fact == trial.Views, gap.Fact == trial.Probes:
		return h.log.Followed(), false
	case gap.Fact == trial.Watches, gap.Fact == trial.Updates, gap.IsUpkeep():
		// The gap's name is a pattern, in which * stands for the part of a key that varies.
		if prefix, _, varies := strings.Cut(gap.Name, "*"); varies {
			return []delivery.Range{prefixRange(prefix)}, gap.IsUpkeep()
		}
		return []delivery.Range{{Key: gap.Name}}, gap.IsUpkeep()
	}
	return nil, false
}

// wasHit reports whether the fault of a trial made a request fail. That request is the cause of the failure, whichever key it has.
func (h history) wasHit(q delivery.Request) bool {
	t := h.Trial
	return isOfTrial(h.Record, h.v) && t.Manager == h.Manager && q.Failed && q.At <= t.HitAt && t.HitAt <= q.Done
}
