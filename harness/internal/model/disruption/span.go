package disruption

import (
	"cmp"
	"slices"
	"sort"
	"time"
)

// Span is the period (From, To], with an optional reason. It excludes From, so that a fault does not excuse a violation that already
// existed when the fault began. It includes To, so that a recovery exactly at a deadline is in time.
type Span struct {
	From, To time.Duration
	Why      string
}

// Length returns the duration of the span.
func (s Span) Length() time.Duration { return s.To - s.From }

// Spans is a list of disjoint spans in chronological order.
type Spans []Span

// Union merges the spans that overlap or touch. A merged span keeps the Why of its earliest part.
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

// At returns the span that contains the given time, or false if there is none.
func (s Spans) At(at time.Duration) (Span, bool) {
	i := sort.Search(len(s), func(i int) bool { return s[i].To >= at })
	if i == len(s) || s[i].From >= at {
		return Span{}, false
	}
	return s[i], true
}

// Contains reports whether one of the spans contains the given time.
func (s Spans) Contains(at time.Duration) bool {
	_, held := s.At(at)
	return held
}

// Overlaps reports whether one of the spans overlaps whole.
func (s Spans) Overlaps(whole Span) bool {
	left := s.Without(whole)
	return len(left) != 1 || left[0] != whole
}

// Without returns the parts of whole that no span of s covers. Note the order: it subtracts s from whole.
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
