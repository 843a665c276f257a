package trial

import (
	"maps"
	"slices"
)

// Learn returns the baseline of one healthy run. states are its samples after startup, which count events such as renewals since the end of
// the startup. late is a final sample that counts only the events in the second half of that period.
func Learn(states []State, late State) Baseline {
	middle, last := states[len(states)/2], states[len(states)-1]
	lowest := func(item Item) int {
		n := last[item]
		for _, s := range states {
			n = min(n, s[item])
		}
		return n
	}
	b := Baseline{State{}, State{}}
	for item, n := range last {
		switch item.Fact {
		case Leaders, Watches, Keys:
			n = lowest(item)
		case LiveKeys, RenewedKeys: // a short-lived key, such as a task's lock, is not required
			n = min(n, lowest(Item{Keys, item.Cluster, item.Name}))
		// Require a write only if it occurred in both halves, since a single write may just be the last step of the startup.
		case Writes:
			n = min(middle[item], late[item])
		case AllWatches, RenewedLeases, NewSources:
			n = 0
		}
		if n > 0 {
			b.Least[item] = n
		}
	}
	for _, item := range []Item{{Fact: Leaders}, {Fact: AllWatches}, {Fact: RenewedLeases}} {
		// Set an upper limit only if the count stopped rising in the first half. A count of 1 is accepted anyway, because the first renewal
		// of a lease may come late.
		if most := highest(states, item); most > 0 && (most == highest(states[:len(states)/2], item) || most == 1) {
			b.Most[item] = most
		}
	}
	return b
}

func highest(states []State, item Item) (n int) {
	for _, s := range states {
		n = max(n, s[item])
	}
	return n
}

// Common returns what two baselines both require.
func Common(a, b Baseline) Baseline {
	both := Baseline{State{}, State{}}
	for item, n := range a.Least {
		both.Least[item] = min(n, b.Least[item])
	}
	maps.DeleteFunc(both.Least, func(_ Item, n int) bool { return n == 0 })
	for item, n := range a.Most {
		if other, limited := b.Most[item]; limited {
			both.Most[item] = max(n, other)
		}
	}
	return both
}

// UnsteadyViews returns the [Views] items that only one of two healthy runs had. Other items are not reported, since it is normal for keys
// and writes to vary between runs.
func UnsteadyViews(a, b Baseline) (views []Item) {
	for _, pair := range [][2]State{{a.Least, b.Least}, {b.Least, a.Least}} {
		for item := range pair[0] {
			if item.Fact == Views && pair[1][item] == 0 {
				views = append(views, item)
			}
		}
	}
	slices.SortFunc(views, Item.compare)
	return views
}
