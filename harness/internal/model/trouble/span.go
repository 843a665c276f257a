package trouble

import (
	"cmp"
	"slices"
	"sort"
	"time"
)

// Span is a period, with its reason if it has one. It excludes its first instant and includes its last: a fault does not excuse what was
// already wrong when it began, and a recovery at the very end of an excuse is in time.
type Span struct {
	From, To time.Duration
	Why      string
}

// Length returns how long it lasts.
func (s Span) Length() time.Duration { return s.To - s.From }

// Spans are disjoint spans in order.
type Spans []Span

// Union joins spans that overlap or touch. They keep the first reason.
func Union(all ...[]Span) (joined Spans) {
	sorted := slices.Concat(all...)
	slices.SortStableFunc(sorted, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	for _, s := range sorted {
		if n := len(joined); n > 0 && s.From <= joined[n-1].To {
			joined[n-1].To = max(joined[n-1].To, s.To)
			continue
		}
		joined = append(joined, s)
	}
	return joined
}

// At returns the span that holds an instant.
func (s Spans) At(at time.Duration) (Span, bool) {
	i := sort.Search(len(s), func(i int) bool { return s[i].To >= at })
	if i == len(s) || s[i].From >= at {
		return Span{}, false
	}
	return s[i], true
}

// Contains reports whether one of the spans contains an instant.
func (s Spans) Contains(at time.Duration) bool {
	_, held := s.At(at)
	return held
}

// Overlaps reports whether one of the spans overlaps whole.
func (s Spans) Overlaps(whole Span) bool {
	left := s.Without(whole)
	return len(left) != 1 || left[0] != whole
}

// Without returns the parts of whole that are in none of them.
func (s Spans) Without(whole Span) (left []Span) {
	for _, one := range s {
		if one.To <= whole.From || one.From >= whole.To {
			continue
		}
		if one.From > whole.From {
			left = append(left, Span{whole.From, one.From, whole.Why})
		}
		whole.From = one.To
	}
	if whole.From < whole.To {
		left = append(left, whole)
	}
	return left
}
