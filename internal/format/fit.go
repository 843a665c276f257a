package format

import (
	"cmp"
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
				cell = fitCell(cell, widths[i])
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

// fitCell shortens a text to a width. If its longest word, such as a key, is long enough, only that word loses its middle. Otherwise the
// text loses its end.
func fitCell(text string, columns int) string {
	const leastWord = 14
	excess := Width(text) - columns
	if excess <= 0 {
		return text
	}
	word := slices.MaxFunc(strings.Split(text, " "), func(a, b string) int { return cmp.Compare(Width(a), Width(b)) })
	if left := Width(word) - excess; left >= leastWord {
		return strings.Replace(text, word, cut(word, left, true), 1)
	}
	return cut(text, columns, false)
}

// cut replaces the middle or the end of a text with an ellipsis, so that it takes at most columns.
func cut(text string, columns int, keepsEnd bool) string {
	for runes := []rune(text); Width(text) > columns; {
		at := len(runes) - 1
		if keepsEnd {
			at = len(runes) / 2
		}
		runes = slices.Delete(runes, at, at+1)
		text = string(runes[:at]) + "…" + string(runes[at:])
	}
	return text
}
