package record

import (
	"fmt"

	"github.com/stormwatch/stormwatch/internal/format"
)

// foldRepeats shortens each series of repeated lines to its first and last line, and appends the count to the last. Only lines with a
// pattern can be folded, such as those about watches, errors, a program's output and stalls. A series ends at a pause, or at a line without
// a pattern, such as the start of a fault.
func foldRepeats(all []line) (shown []line) {
	timeline := make([]format.TimelineLine, len(all))
	for i, l := range all {
		if l.pattern != "" {
			timeline[i] = format.TimelineLine{At: l.At, Pattern: l.Cluster + "/" + l.Member + " " + l.pattern}
		}
	}

	hidden := make([]bool, len(all))
	for _, series := range format.RepeatedSeries(timeline) {
		last := len(series) - 1
		for _, i := range series[1:last] {
			hidden[i] = true
		}
		all[series[last]].Text += fmt.Sprintf(" (the last of %d since %s)", len(series), Stamp(all[series[0]].At))
	}

	for i, l := range all {
		if !hidden[i] {
			shown = append(shown, l)
		}
	}
	return shown
}

// markFrequent gives a pattern to the lines that occur often, so that foldRepeats can fold them. Lines that differ only in a number get the
// same pattern.
func (l lines) markFrequent() {
	patterns := format.LinePatterns(l, func(one line) string { return one.Text })
	counts := map[string]int{}
	for _, pattern := range patterns {
		counts[pattern]++
	}

	for i, pattern := range patterns {
		if counts[pattern] > format.FewRepeats {
			l[i].pattern = pattern
		}
	}
}
