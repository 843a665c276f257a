// Package trial holds the data types of trials. A trial is a short run with one fault, after which a client has to get back to the state
// that it had in healthy runs. Begin reading at [Baseline] and [Plan].
//
//	two healthy runs ──► Baseline ──► a trial without a fault drops what it does not reach
//	        └──────────► Plan ──────► one trial for each kind of request and fault ──► Record ──► FollowUps
package trial

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Fact is a category of things that a trial counts about a client, such as its open watches. It is unrelated to the entries of a view.
type Fact int

// The facts, in the order in which failures report them. Those marked "new" count only events that happened after the fault.
const (
	Leaders       Fact = iota // claims to hold a lock
	Watches                   // open watches of a range
	Change                    // new: instances that have received the key that the fault changed
	Updates                   // new: instances that have received an update of a range
	Keys                      // keys attached to the client's leases
	LiveKeys                  // new: leased keys whose lease was granted or renewed
	RenewedKeys               // new: leased keys whose lease was renewed
	Probes                    // new: instances whose last probe succeeded
	Views                     // new: instances whose view shows current values
	Writes                    // new: 1 if a kind of write has succeeded
	AllWatches                // open watches of any range
	RenewedLeases             // leases that the client has recently renewed
	NewSources                // new: instances with Updates that have polled the range, or opened a watch of it; never required
)

// Item is one thing that a trial counts, such as the watches of /shop/* in one cluster. Name is a key, a range or a kind of request. The
// counts of all instances are added up, since instances may swap roles.
type Item struct {
	Fact          Fact
	Cluster, Name string
}

func (i Item) compare(other Item) int {
	return cmp.Or(cmp.Compare(i.Fact, other.Fact), cmp.Compare(i.Cluster, other.Cluster), cmp.Compare(i.Name, other.Name))
}

// IsSlow reports whether the item appears only with the client's next periodic action, such as a lease renewal or a heartbeat write.
func (i Item) IsSlow() bool { return i.Fact == LiveKeys || i.Fact == RenewedKeys || i.Fact == Writes }

// IsUpkeep reports whether the item is a key that the client maintains, or a claim to a lock.
func (i Item) IsUpkeep() bool {
	return slices.Contains([]Fact{Leaders, Keys, LiveKeys, RenewedKeys}, i.Fact)
}

// NeedsUpdates reports whether a correct client may lack the item while no key changes.
func (i Item) NeedsUpdates() bool { return slices.Contains([]Fact{Updates, Views, Writes}, i.Fact) }

// State counts the items that a client has at an instant.
type State map[Item]int

// Baseline is the state that a client has to get back to: at least Least of some items, and at most Most of others.
type Baseline struct{ Least, Most State }

// Gap is an item of which a client has too few or too many.
type Gap struct {
	Item
	Has, Limit int
}

// Gaps returns the items for which s is outside the baseline's limits, ordered by [Fact].
func (b Baseline) Gaps(s State) (gaps []Gap) {
	for item, least := range b.Least {
		// A missing watch does not count if the client now gets the updates of that range by polling, or from a new watch. An older watch
		// of a wider range is no replacement, because it serves other code.
		updates := Item{Updates, item.Cluster, item.Name}
		isReplaced := s[Item{NewSources, item.Cluster, item.Name}] > 0
		waived := item.Fact == Watches && isReplaced && b.Least[updates] > 0 && s[updates] >= b.Least[updates]
		if s[item] < least && !waived {
			gaps = append(gaps, Gap{item, s[item], least})
		}
	}
	for item, most := range b.Most {
		if s[item] > most {
			gaps = append(gaps, Gap{item, s[item], most})
		}
	}
	slices.SortFunc(gaps, func(a, b Gap) int { return a.compare(b.Item) })
	return gaps
}

// Without returns the baseline without the items that drop selects.
func (b Baseline) Without(drop func(Item) bool) Baseline {
	rest := Baseline{maps.Clone(b.Least), maps.Clone(b.Most)}
	for _, s := range []State{rest.Least, rest.Most} {
		maps.DeleteFunc(s, func(item Item, _ int) bool { return drop(item) })
	}
	return rest
}

// IsExcess reports whether the client has too many of the item, and not too few.
func (g Gap) IsExcess() bool { return g.Has > g.Limit }

// IsPeriodic reports whether the gap may last until the client's next heartbeat, or the end of an abandoned lease.
func (g Gap) IsPeriodic() bool { return g.IsSlow() || g.Fact == RenewedLeases }

var nouns = [...]string{
	Leaders: "leader", Watches: "watch of %s", Change: "delivery of the change", Updates: "new update of %s",
	Keys: "key %s under a lease", LiveKeys: "new or renewed lease for %s", RenewedKeys: "renewal of the lease of %s",
	Probes: "successful probe", Views: "current view", Writes: "further %s", AllWatches: "open watches", RenewedLeases: "renewed leases",
	NewSources: "new read or watch of %s",
}

// String names the item: "watch of /shop/*".
func (i Item) String() string { return strings.Replace(nouns[i.Fact], "%s", cmp.Or(i.Name, "…"), 1) }

// String describes the gap as a predicate for the subject "it", such as "had no watch of /shop/*".
func (g Gap) String() string {
	switch {
	case g.IsExcess() && g.Fact == Leaders:
		return fmt.Sprintf("had %d leaders", g.Has)
	case g.IsExcess():
		return fmt.Sprintf("had %d %s (at most %d without a fault)", g.Has, g.Item, g.Limit)
	case g.Has > 0:
		return fmt.Sprintf("lacked a %s (%d of the usual %d)", g.Item, g.Has, g.Limit)
	case g.Fact == Change:
		return "had not received that change"
	case g.Fact == Updates:
		return "had received no " + g.Item.String()
	case g.Fact == Writes || g.Fact == RenewedKeys:
		return "had made no " + g.Item.String()
	}
	return "had no " + g.Item.String()
}
