package diagnosis

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestEachDiagnosisHasOneExplanation(t *testing.T) {
	var sections []string
	for _, m := range regexp.MustCompile(`(?m)^#+ (\S+)`).FindAllStringSubmatch(explanations, -1) {
		sections = append(sections, m[1])
	}
	require.ElementsMatch(t, Names(), sections, "explain.md needs a section for each row of the table, and no other")
	for _, d := range All() {
		require.Equal(t, 1, strings.Count(d.Explanation(), "\n\nFix: "), "%s needs a cause, and then one fix", d.Name)
	}
}

func TestExplanationsFitATerminal(t *testing.T) {
	const columns, rows = 100, 28
	for _, d := range All() {
		lines := strings.Split(d.Explanation(), "\n")
		require.LessOrEqual(t, len(lines), rows, d.Name)
		for _, line := range lines {
			require.LessOrEqual(t, utf8.RuneCountInString(line), columns, line)
			require.NotContains(t, line, "](", "a terminal cannot follow a link")
		}
	}
}
