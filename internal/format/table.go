package format

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Table has an upper-case header, and rows with the same number of cells.
type Table struct {
	Head []string
	Rows [][]string
}

// Text prints the table in aligned columns, with gap spaces between them. It ignores write errors, so a caller who needs them must record
// them in out.
func (t Table) Text(out io.Writer, gap int) {
	w := tabwriter.NewWriter(out, 0, 0, gap, ' ', 0)
	for _, row := range append([][]string{t.Head}, t.Rows...) {
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	_ = w.Flush()
}

// Markdown prints the table as Markdown, with a lower-case header. Write errors are ignored, as by Text.
func (t Table) Markdown(out io.Writer) {
	fmt.Fprintf(out, "| %s |\n|%s\n", strings.ToLower(strings.Join(t.Head, " | ")), strings.Repeat(" --- |", len(t.Head)))
	for _, row := range t.Rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = escapeCell(EscapeInline(cell))
		}
		fmt.Fprintf(out, "| %s |\n", strings.Join(cells, " | "))
	}
}

// EscapeInline keeps a text from being read as Markdown or HTML, and puts it on one line.
var EscapeInline = strings.NewReplacer(
	`\`, `\\`, "~", `\~`, "$", `\$`, "\r", "", "\n", " ",
	"&", "&amp;", "<", "&lt;", ">", "&gt;", "*", `\*`, "_", `\_`, "`", "\\`", "[", `\[`, "]", `\]`).Replace

// escapeCell keeps an inline text from ending its cell.
var escapeCell = strings.NewReplacer("|", `\|`).Replace

// Align aligns rows whose cells are separated by tabs, such as those of a story of requests. No line of the result ends in a space.
func Align(rows []string) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(table, row)
	}
	_ = table.Flush() // a Builder does not fail

	var lines []string
	for line := range strings.Lines(text.String()) {
		lines = append(lines, strings.TrimRight(line, " \n"))
	}
	return strings.Join(lines, "\n")
}
