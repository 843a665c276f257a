package report

import (
	"fmt"
	"io"
	"strings"
)

// Manager describes a manager of the matrix.
type Manager struct {
	// Summary describes the manager in one sentence. Caught is the check that should catch its known bug, or empty if it has none.
	Name, Summary, Caught string
}

// ManagersTable writes a Markdown table with a row for each manager in all that has a known bug. A row gives the bug, the check that should
// catch it, the scenarios in which that check did, and the number of scenarios in which another check did.
func (m Matrix) ManagersTable(to io.Writer, all []Manager) {
	fmt.Fprintf(to, "| manager | its mistake | the oracle that names it | caught by it in | caught by others in |\n| "+
		"--- | --- | --- | --- | --- |\n")
	for _, one := range all {
		if one.Caught == "" {
			continue
		}
		var by, others []string
		for _, s := range m.Scenarios {
			switch c, _ := m.Cell(s, one.Name); c.KilledBy {
			case "":
			case one.Caught:
				by = append(by, s)
			default:
				others = append(others, s)
			}
		}
		fmt.Fprintf(to, "| `%s` | %s | %s | %s | %s |\n", one.Name, one.Summary, one.Caught, shortList(by), countOrDash(len(others)))
	}
}

// shortList formats up to three names, followed by the number of remaining ones.
func shortList(names []string) string {
	const most = 3
	if len(names) == 0 {
		return "-"
	}
	text := "`" + strings.Join(names[:min(most, len(names))], "`, `") + "`"
	if more := len(names) - most; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

func countOrDash(n int) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

// Scenario writes, as a list in Markdown, how the managers of the matrix fared in one scenario.
func (m Matrix) Scenario(to io.Writer, scenario string, all []Manager) {
	var passed, caught, others []string
	for _, one := range all {
		c, ok := m.Cell(scenario, one.Name)
		switch {
		case !ok:
		case c.KilledBy == "" && one.Caught == "" && c.Outcome == "passed":
			passed = append(passed, "`"+one.Name+"`")
		case c.KilledBy == "":
		case c.KilledBy == one.Caught:
			caught = append(caught, fmt.Sprintf("- `%s`, by *%s*. %s", one.Name, c.KilledBy, one.Summary))
		default:
			others = append(others, fmt.Sprintf("`%s` (%s)", one.Name, c.KilledBy))
		}
	}
	if len(passed) > 0 {
		fmt.Fprintf(to, "Passed, with no known mistake: %s.\n", strings.Join(passed, ", "))
	}
	if len(caught) > 0 {
		fmt.Fprintf(to, "\nCaught by the expected check:\n\n%s\n", strings.Join(caught, "\n"))
	}
	if len(others) > 0 {
		fmt.Fprintf(to, "\nCaught by another check: %s.\n", strings.Join(others, ", "))
	}
}
