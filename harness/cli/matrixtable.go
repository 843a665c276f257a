package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// The symbols for cells of the printed matrix in which no check failed.
const (
	cellPassed    = "."
	cellSkipped   = "-"
	cellNotJudged = "?"
	cellMissing   = " "
)

// print prints the matrix, with a row for each scenario and a column for each manager. A letter in a cell stands for the check that failed.
// The legends of the columns and letters follow, and then any unexpected outcomes.
func (m *matrix) print(out io.Writer) {
	letters := m.letters()
	m.table(letters).Text(out, 1)
	fmt.Fprintln(out)
	m.managersTable().Text(out, 2)
	fmt.Fprintf(out, "\n%s\n", letters)
	for _, wrong := range m.violations() {
		fmt.Fprintf(out, "\n%s\n", wrong)
	}
	for _, r := range m.unjudged {
		fmt.Fprintf(out, "\n%s\n", r)
	}
}

// markdown prints the matrix as Markdown, for the GitHub job summary.
func (m *matrix) markdown(out io.Writer) {
	letters := m.letters()
	fmt.Fprintf(out, "## Stormwatch: %d scenarios with %d managers\n\n", len(m.scenarios), len(m.managers))
	m.table(letters).Markdown(out)
	fmt.Fprintf(out, "\n%s\n\n", format.EscapeInline(letters.String()))
	m.managersTable().Markdown(out)
}

// table has a row for each scenario, and a numbered column for each manager.
func (m *matrix) table(letters letters) format.Table {
	t := format.Table{Head: []string{"SCENARIO"}}
	for i := range m.managers {
		t.Head = append(t.Head, fmt.Sprint(i+1))
	}
	for s, row := range m.cells {
		t.Rows = append(t.Rows, append([]string{m.scenarios[s].Name}, mapSlice(row, letters.symbol)...))
	}
	return t
}

// managersTable has a row for each manager: its number, its name, and how many scenarios each check caught it in.
func (m *matrix) managersTable() format.Table {
	t := format.Table{Head: []string{"", "MANAGER", "MUST BE CAUGHT BY", "CAUGHT BY"}}
	for i, c := range m.managers {
		times := map[string]int{}
		var by []string
		for _, row := range m.cells {
			if one := row[i]; one != nil && one.killedBy != "" {
				if times[one.killedBy]++; times[one.killedBy] == 1 {
					by = append(by, one.killedBy)
				}
			}
		}
		for j, checkName := range by {
			by[j] = fmt.Sprintf("%s (%d)", checkName, times[checkName])
		}
		t.Rows = append(t.Rows, []string{fmt.Sprint(i + 1), c.Name, cmp.Or(c.Caught, "-"), cmp.Or(strings.Join(by, ", "), "-")})
	}
	return t
}

// letters maps each check to a unique letter.
type letters struct {
	order  []string
	letter map[string]string
}

// letters assigns a letter to each failed check, from its name if possible.
func (m *matrix) letters() letters {
	l := letters{letter: map[string]string{}}
	taken := map[string]bool{}
	for _, row := range m.cells {
		for _, c := range row {
			if c == nil || c.killedBy == "" || l.letter[c.killedBy] != "" {
				continue
			}
			l.order = append(l.order, c.killedBy)
			l.letter[c.killedBy] = freeLetter(c.killedBy, taken)
			taken[l.letter[c.killedBy]] = true
		}
	}
	return l
}

// String returns the legend.
func (l letters) String() string {
	text := fmt.Sprintf("%s passed  %s skipped  %s not judged", cellPassed, cellSkipped, cellNotJudged)
	for _, checkName := range l.order {
		text += fmt.Sprintf("  %s %s", l.letter[checkName], checkName)
	}
	return text
}

func freeLetter(name string, taken map[string]bool) string {
	for _, r := range name + "abcdefghijklmnopqrstuvwxyz" {
		if letter := string(unicode.ToUpper(r)); unicode.IsLetter(r) && !taken[letter] {
			return letter
		}
	}
	return "*"
}

// symbol returns the symbol for a cell.
func (l letters) symbol(c *matrixCell) string {
	switch {
	case c == nil:
		return cellMissing
	case c.killedBy != "":
		return l.letter[c.killedBy]
	case c.Outcome == record.Skipped:
		return cellSkipped
	case c.Outcome == record.NotJudged:
		return cellNotJudged
	}
	return cellPassed
}
