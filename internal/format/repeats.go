package format

import (
	"regexp"
	"slices"
	"time"
)

// This file finds series of repeated lines in a timeline, so that a report can show only the first and the last of each.

const (
	// FewRepeats is the largest number of similar items that are still worth showing one by one.
	FewRepeats = 5
	// minSeries is the fewest repeated lines that count as a series.
	minSeries = 4
	// A series of repeated lines ends at a pause. A pause is a gap that is longer than minPause, and longer than pauseFactor times the mean
	// gap.
	minPause    = 2 * time.Second
	pauseFactor = 3
)

// TimelineLine is a line of a timeline. Lines with the same Pattern repeat each other, unless it is empty.
type TimelineLine struct {
	At      time.Duration
	Pattern string
}

// RepeatedSeries returns the indexes of each series of repeats, given lines that are sorted by time. The series come in any order.
//
// A series is made of the lines with one pattern, whichever others come between them. So a cycle of several lines folds too, in any order.
// A line without a pattern, such as that of a fault, ends all series. The last lines before it and the first after it therefore remain,
// and show what the client was doing then.
func RepeatedSeries(lines []TimelineLine) (all [][]int) {
	open := map[string][]int{}
	end := func() {
		for _, indexes := range open {
			all = append(all, splitAtPauses(lines, indexes)...)
		}
		clear(open)
	}

	for i, l := range lines {
		if l.Pattern == "" {
			end()
		} else {
			open[l.Pattern] = append(open[l.Pattern], i)
		}
	}
	end()
	return slices.DeleteFunc(all, func(series []int) bool { return len(series) < minSeries })
}

// splitAtPauses splits the indexes of repeats where the client has paused, since a pause may explain a failure.
func splitAtPauses(lines []TimelineLine, indexes []int) (series [][]int) {
	var gaps []time.Duration
	for i, next := range indexes[1:] {
		gaps = append(gaps, lines[next].At-lines[indexes[i]].At)
	}
	limit := longestUsualGap(gaps)

	start := 0
	for i, gap := range gaps {
		if gap > limit {
			series = append(series, indexes[start:i+1])
			start = i + 1
		}
	}
	return append(series, indexes[start:])
}

// longestUsualGap returns the length above which a gap between repeated lines counts as a pause. If more than Few gaps are that long, they
// are part of the normal rhythm, and the limit is computed again from them alone.
func longestUsualGap(gaps []time.Duration) time.Duration {
	var sum time.Duration
	for _, gap := range gaps {
		sum += gap
	}
	mean := sum / time.Duration(max(1, len(gaps)))
	limit := max(minPause, pauseFactor*mean)

	pauses := slices.DeleteFunc(slices.Clone(gaps), func(gap time.Duration) bool { return gap <= limit })
	if len(pauses) > FewRepeats {
		return longestUsualGap(pauses)
	}
	return limit
}

// numberRE matches a UUID, a hexadecimal id such as that of a lease, or a decimal number.
var numberRE = regexp.MustCompile(`[[:xdigit:]]{8,}(-[[:xdigit:]]{4,})*|\d+`)

// LinePatterns returns a pattern for the text of each item. Texts that differ only by numbers share one, if there are more than
// [FewRepeats] of them.
func LinePatterns[T any](items []T, textOf func(T) string) []string {
	patterns := make([]string, len(items))
	masked := map[string]string{}
	variants := map[string]int{}
	for i, item := range items {
		text := textOf(item)
		patterns[i] = text
		if _, seen := masked[text]; !seen {
			masked[text] = numberRE.ReplaceAllString(text, "#")
			variants[masked[text]]++
		}
	}

	for i, text := range patterns {
		if variants[masked[text]] > FewRepeats {
			patterns[i] = masked[text]
		}
	}
	return patterns
}
