package record

import (
	"fmt"
	"time"
)

const (
	// minRepeats is the length of the shortest series that is folded.
	minRepeats = 4
	// A series ends at a pause: a gap of more than minPause, and of more than pauseFactor times its mean gap.
	minPause    = 2 * time.Second
	pauseFactor = 3
)

// foldRepeats leaves out all but the first and the last line of each series of repeats.
//
// A series is made of the lines with one pattern, whichever others come between them. So a cycle of several lines folds too, in any order.
// A line without a pattern, such as that of a fault or a new kind of stall, ends all series. The last lines before it and the first after
// it therefore remain, and show what the client was doing then.
func foldRepeats(all []line) []line {
	type key struct{ cluster, member, pattern string }
	open := map[key][]int{} // indices in all
	hidden := make([]bool, len(all))

	endSeries := func() {
		for _, repeats := range open {
			for _, series := range splitAtPauses(all, repeats) {
				foldSeries(all, series, hidden)
			}
		}
		clear(open)
	}
	for i, l := range all {
		if l.pattern == "" {
			endSeries()
			continue
		}
		k := key{l.Cluster, l.Member, l.pattern}
		open[k] = append(open[k], i)
	}
	endSeries()

	var shown []line
	for i, l := range all {
		if !hidden[i] {
			shown = append(shown, l)
		}
	}
	return shown
}

// splitAtPauses splits the indices of repeats where the client has paused, since a pause may explain a failure.
func splitAtPauses(all []line, repeats []int) (series [][]int) {
	length := all[repeats[len(repeats)-1]].At - all[repeats[0]].At
	meanGap := length / time.Duration(max(1, len(repeats)-1))
	pause := max(minPause, pauseFactor*meanGap)

	start := 0
	for i := 1; i < len(repeats); i++ {
		if all[repeats[i]].At-all[repeats[i-1]].At > pause {
			series = append(series, repeats[start:i])
			start = i
		}
	}
	return append(series, repeats[start:])
}

// foldSeries hides the inner lines of a series, and adds its length to the last.
func foldSeries(all []line, series []int, hidden []bool) {
	if len(series) < minRepeats {
		return
	}

	last := len(series) - 1
	for _, i := range series[1:last] {
		hidden[i] = true
	}
	all[series[last]].Text += fmt.Sprintf(" (the last of %d since %s)", len(series), Stamp(all[series[0]].At))
}
