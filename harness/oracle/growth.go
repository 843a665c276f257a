package oracle

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/internal/model/rule"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// growth returns a violation if leases piled up, and one for each key whose old values did.
func (t *tenure) growth() (wrong []violation) {
	log := t.DeliveryLog(t.cluster)
	if log == nil {
		return nil
	}
	calm := func(at time.Duration) bool {
		// A program's first tenure begins only once it can be judged, which a pile may have brought about.
		hasBegun := t.From <= at || t.From == t.Tenures[0].From
		return hasBegun && at <= t.To && !t.disrupted.Contains(at)
	}
	// The number of leases levels off after one TTL, so the rule is about how many there are, and not about a rise.
	if pile := log.LeasePile(calm); pile != nil {
		last := pile[len(pile)-1]
		wrong = append(wrong, violation{rule: rule.GrowingLeases, cluster: t.cluster, at: last.From, text: fmt.Sprintf(
			"it kept putting %s with the same value under a new lease, so that %d of its leases were alive without a key at %s",
			format.Value(last.Key), len(pile), record.Stamp(last.From))})
	}
	for _, key := range slices.Sorted(maps.Keys(log.Listings)) {
		if before, after, ok := t.oldValues(log, key); ok {
			wrong = append(wrong, violation{rule: rule.GrowingValues, cluster: t.cluster, at: before.To, text: fmt.Sprintf(
				"its probe listed %d values of %s side by side at %s, and dropped the old ones only when it read the key again\n"+
					"it listed %d at %s", before.Count, format.Value(key), record.Stamp(before.To), after.Count, record.Stamp(after.To))})
		}
	}
	return wrong
}

// minOldValues is how many old values of a key are a pile.
const minOldValues = 4

// oldValues returns the longest list of a key's values that a reload has cleared, and the list after it. A list that only grows may be an
// audit log, and one that drops values without a reload is a bounded history. But if a reload alone clears it, the program shows one
// state of etcd in two ways, and so contradicts itself.
func (t *tenure) oldValues(log *delivery.Log, key string) (before, after delivery.Listing, ok bool) {
	all, began := log.Listings[key], time.Duration(0)
	for i := 1; i < len(all); i++ {
		a, b := all[i-1], all[i]
		if i == 1 || all[i-2].Count == 0 || all[i-2].Oldest != a.Oldest {
			began = a.From
		}
		switch {
		case a.From < t.From || b.To > t.To:
		case a.Count < 2 || b.Count == 0 || b.Oldest <= a.Oldest:
		case t.deletedDuring(key, span{From: began, To: b.To}): // a history may end with its key
		case b.Oldest < a.Newest || !reloaded(log, key, span{From: a.From - t.Bounds().Usual(), To: b.To}):
			return before, after, false
		case a.Count > max(minOldValues, before.Count, b.Count):
			before, after, ok = a, b, true
		}
	}
	return before, after, ok
}

// deletedDuring reports whether the workload deleted a key within a period.
func (t *tenure) deletedDuring(key string, s span) bool {
	return slices.ContainsFunc(t.Commits, func(c record.Commit) bool {
		deletesKey := c.Cluster == t.cluster && c.Subject.Name == key && c.Value == ""
		return deletesKey && s.From <= c.At && c.Begun <= s.To
	})
}

// reloaded reports whether a client both read a key and began to watch it within a period.
func reloaded(log *delivery.Log, key string, s span) bool {
	read := func(u delivery.Update) bool {
		return u.Source == delivery.Read && u.Has(key) && between(u.At, s.From, s.To)
	}
	watch := func(w delivery.Start) bool { return w.Has(key) && s.From <= w.At && w.At <= s.To }
	return slices.ContainsFunc(log.Updates, read) && slices.ContainsFunc(log.Starts, watch)
}
