package record

import (
	"fmt"

	"github.com/stormwatch/stormwatch/internal/repeats"
)

// foldRepeats leaves out all but the first and the last line of each series of repeats, and adds its length to the last. Watches, errors,
// lines of output and stalls can repeat. Any other event, such as a fault or a stall of another length, ends a series, and so does a pause.
func foldRepeats(all []line) (shown []line) {
	timeline := make([]repeats.Line, len(all))
	for i, l := range all {
		if l.pattern != "" {
			timeline[i] = repeats.Line{At: l.At, Pattern: l.Cluster + "/" + l.Member + " " + l.pattern}
		}
	}

	hidden := make([]bool, len(all))
	for _, series := range repeats.Series(timeline) {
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

// markFrequent makes the lines foldable that come often, even if they differ by a number.
func (l lines) markFrequent() {
	patterns := repeats.Patterns(l, func(one line) string { return one.Text })
	counts := map[string]int{}
	for _, pattern := range patterns {
		counts[pattern]++
	}

	for i, pattern := range patterns {
		if counts[pattern] > repeats.Few {
			l[i].pattern = pattern
		}
	}
}
