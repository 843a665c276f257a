package check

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

// growth returns a violation if the manager accumulated unused leases, and one for each key of which it accumulated old values.
func (t *tenure) growth() (wrong []violation) {
	log := t.DeliveryLog(t.cluster)
	if log == nil {
		return nil
	}
	calm := func(at time.Duration) bool {
		// A program's first tenure begins only once the harness can judge it, and the accumulating leases may be what made that possible.
		// The time before the first tenure therefore counts too.
		hasBegun := t.From <= at || t.From == t.Tenures[0].From
		return hasBegun && at <= t.To && !t.disrupted.Contains(at)
	}
	// Unused leases expire, so even a leak levels off after one TTL. The rule therefore limits how many are alive at once, and not how fast
	// their number grows.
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

// minOldValues is how many old values of one key a program must list, besides the current value, before that counts as a leak.
const minOldValues = 4

// oldValues detects a program that keeps the old values of a key by mistake. It returns the longest list of values that a probe showed
// before the program reloaded the key, and the list afterwards.
//
// Listing old values is not always a bug. A list that only grows may be an audit log, and a list that sheds values without a reload is a
// bounded history. But if only a reload clears the list, the program's output depends on whether it watched or read the key.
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
		case t.deletedDuring(key, span{From: began, To: b.To}): // deleting a key may rightly clear its history
		case b.Oldest < a.Newest || !reloaded(log, key, span{From: a.From - t.Bounds().SteadyStateLimit(), To: b.To}):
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

// reloaded reports whether the manager both read the key and began to watch it during the span.
func reloaded(log *delivery.Log, key string, s span) bool {
	read := func(u delivery.Update) bool {
		return u.Source == delivery.Read && u.Has(key) && between(u.At, s.From, s.To)
	}
	watch := func(w delivery.Start) bool { return w.Has(key) && s.From <= w.At && w.At <= s.To }
	return slices.ContainsFunc(log.Updates, read) && slices.ContainsFunc(log.Starts, watch)
}
