package delivery

import (
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// This file folds the requests of the history into series, so that a flood takes a few entries.

const (
	// foldWindow is how many of the latest entries are searched for a series.
	foldWindow = 64
	// handful is how many keys get entries of their own, and how many ranges and leases an entry lists.
	handful = 8
	// Outcomes that alternate faster than this have two series that overlap, instead of a new series for each change.
	minAlternation = time.Second
	// A series ends at a pause that is longer than minBreak, and than three times its longest pause so far.
	minBreak = 2 * time.Second
	// Requests within this time are one burst, such as the renewals of many leases. The pause after the first burst sets the rhythm.
	maxBurst = 100 * time.Millisecond
	// A revision that stays the same for this long gets a series of its own.
	minStandstill = 3 * time.Second
)

// fold adds a request to the entries, as a part of a series if possible.
func fold(entries []Request, r *Request) []Request {
	start := max(0, len(entries)-foldWindow)
	// These are the indexes of the like entries that have other members, and of those with other keys that are closest to r's.
	var otherMembers, otherKeys []int
	var prefix string
	for i := len(entries) - 1; i >= start; i-- {
		s := &entries[i]
		switch {
		case !s.hasSameOrigin(r) || !s.hasSameOutcome(r):
		case !s.hasKey(r.Key):
			common := commonPrefix(s.Key, r.Key)
			if len(common) > len(prefix) {
				prefix, otherKeys = common, nil
			}
			if common == prefix {
				otherKeys = append(otherKeys, i)
			}
		case s.hasEndedBefore(r, entries[start:]):
		case !s.hasMember(r):
			otherMembers = append(otherMembers, i)
		default:
			s.add(r)
			if s.Count <= handful { // a client that is back at a member this soon uses the members in turns
				return merge(entries, i, otherMembers)
			}
			return entries
		}
	}

	entries = append(entries, *r)
	if len(otherKeys) < handful {
		return entries
	}
	last := len(entries) - 1
	entries[last].Key, entries[last].hasManyKeys = prefix+"*", true
	return merge(entries, last, otherKeys)
}

// merge moves some entries into the series at the index target. Their indexes are in descending order.
func merge(entries []Request, target int, indexes []int) []Request {
	for _, i := range indexes {
		entries[target].add(&entries[i])
	}
	for _, i := range indexes {
		entries = slices.Delete(entries, i, i+1)
	}
	return entries
}

// commonPrefix returns what two keys begin with, up to the last separator, such as a slash.
func commonPrefix(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	isSeparator := func(c rune) bool { return c < utf8.RuneSelf && c != '*' && unicode.IsPunct(c) }
	return a[:strings.LastIndexFunc(a[:n], isSeparator)+1]
}

func (r *Request) hasSameOrigin(other *Request) bool {
	return r.Phase == other.Phase && r.Method == other.Method && r.Site == other.Site
}

func (r *Request) hasSameOutcome(other *Request) bool {
	isSameResult := r.Result == other.Result || r.hasRevision && other.hasRevision
	return isSameResult && r.IsTroubled() == other.IsTroubled()
}

func (r *Request) hasKey(key string) bool {
	return key == r.Key || r.hasManyKeys && strings.HasPrefix(key, strings.TrimSuffix(r.Key, "*"))
}

// hasMember reports whether the series has the member of a request, or neither has a member.
func (r *Request) hasMember(next *Request) bool {
	if len(next.Members) == 0 {
		return len(r.Members) == 0
	}
	return slices.Contains(r.Members, next.Members[0])
}

// hasEndedBefore reports whether the series would hide something if it went on with next: a pause, a revision that stood still, or a
// request with another outcome, which it looks for in entries.
func (r *Request) hasEndedBefore(next *Request, entries []Request) bool {
	gap := next.At - r.Done
	hasPaused := r.Last-r.At > maxBurst && gap > max(minBreak, 3*r.longestGap)

	hasMoved, moves := r.First != r.Result, r.Result != next.Result
	beginsStandstill := hasMoved && !moves && next.At-r.resultSince >= minStandstill
	endsStandstill := !hasMoved && moves && r.Last-r.At >= minStandstill

	interrupts := func(other Request) bool {
		isRelated := r.hasSameOrigin(&other) && (r.hasKey(other.Key) || other.hasKey(next.Key))
		isElsewhere := len(other.Members) > 0 && len(next.Members) > 0 && !other.hasMember(next)
		return isRelated && !isElsewhere && other.Last > r.Last && !r.hasSameOutcome(&other)
	}
	return hasPaused || beginsStandstill || endsStandstill || gap >= minAlternation && slices.ContainsFunc(entries, interrupts)
}

// add adds a request or a series to the series.
func (r *Request) add(other *Request) {
	r.longestGap = max(r.longestGap, other.longestGap, other.At-r.Done, r.At-other.Done)
	if other.serial < r.serial {
		r.serial, r.At, r.First = other.serial, other.At, other.First
	} else if other.Last >= r.Last && other.Result != r.Result {
		r.Result, r.resultSince = other.Result, other.resultSince
	}
	r.Count += other.Count
	r.Last, r.Done, r.Took = max(r.Last, other.Last), max(r.Done, other.Done), max(r.Took, other.Took)
	for _, member := range other.Members {
		if i, found := slices.BinarySearch(r.Members, member); !found {
			r.Members = slices.Insert(slices.Clip(r.Members), i, member)
		}
	}
	r.AddSubjects(other)
}

// AddSubjects adds the keys and leases of another request to r. It changes no slice in place, since copies of the log share them.
func (r *Request) AddSubjects(other *Request) {
	r.HasCoveringRange = r.HasCoveringRange || other.HasCoveringRange
	r.LacksLeases = r.LacksLeases || other.LacksLeases
	for _, keys := range other.Keys {
		r.addKeys(keys)
	}
	for _, id := range other.Leases {
		if !slices.Contains(r.Leases, id) {
			r.LacksLeases = r.LacksLeases || len(r.Leases) == handful
			latest := r.Leases[max(0, len(r.Leases)-handful+1):]
			r.Leases = append(slices.Clip(latest), id)
		}
	}
}

// addKeys adds a range to r.Keys. It replaces more than a handful of ranges with one that covers them.
func (r *Request) addKeys(keys Range) {
	covers := func(own Range) bool { return own == keys || keys.End == "" && own.Has(keys.Key) }
	if slices.ContainsFunc(r.Keys, covers) {
		return
	}
	r.Keys = append(slices.Clip(r.Keys), keys)
	if len(r.Keys) <= handful {
		return
	}

	const noEnd = "\x00"
	all := Range{Key: keys.Key}
	for _, own := range r.Keys {
		all.Key = min(all.Key, own.Key)
		if own.End == noEnd || all.End == noEnd {
			all.End = noEnd
		} else {
			all.End = max(all.End, own.End, own.Key+"\x00")
		}
	}
	r.Keys, r.HasCoveringRange = []Range{all}, true
}
