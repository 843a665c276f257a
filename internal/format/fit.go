package format

import (
	"slices"
	"strings"

	"golang.org/x/text/width"
)

// Fit aligns rows of printable cells, in lines of at most total columns of a terminal. If the rows are wider, it shortens the cells of one
// column after another, from left to right, but column i to no less than least[i]. It omits a column that is empty in every row.
func Fit(rows [][]string, least []int, total int) (lines []string) {
	const gap = 2
	widths, excess := make([]int, len(least)), -gap-total
	for i := range widths {
		for _, row := range rows {
			widths[i] = max(widths[i], Width(row[i]))
		}
		if widths[i] > 0 {
			excess += widths[i] + gap
		}
	}
	for i := range widths {
		cut := max(0, min(excess, widths[i]-least[i]))
		widths[i] -= cut
		excess -= cut
	}

	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			if widths[i] > 0 {
				cell = cutMiddle(cell, widths[i])
				line.WriteString(cell + strings.Repeat(" ", widths[i]-Width(cell)+gap))
			}
		}
		lines = append(lines, strings.TrimRight(line.String(), " "))
	}
	return lines
}

// Width returns how many columns of a terminal a printable text takes at most.
func Width(text string) (columns int) {
	for _, r := range text {
		columns++
		if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
			columns++
		}
	}
	return columns
}

// cutMiddle replaces the middle of a text with an ellipsis if the text is wider than columns. It keeps the end, because that has the number
// of a source line, and the part in which keys differ.
func cutMiddle(text string, columns int) string {
	for runes := []rune(text); Width(text) > columns; {
		middle := len(runes) / 2
		runes = slices.Delete(runes, middle, middle+1)
		text = string(runes[:(len(runes)+1)/2]) + "…" + string(runes[(len(runes)+1)/2:])
	}
	return text
}
