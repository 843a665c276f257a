package diagnosis

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestEachDiagnosisHasOneExplanation(t *testing.T) {
	files, err := explanations.ReadDir("explain")
	require.NoError(t, err)
	var explained []string
	for _, file := range files {
		explained = append(explained, strings.TrimSuffix(file.Name(), ".md"))
	}
	require.ElementsMatch(t, Names(), explained, "the folder explain needs a file for each row of the table, and no other")
	for _, d := range All() {
		require.Equal(t, 1, strings.Count(d.Explanation(), "\n\nFix: "), "%s needs a cause, and then one fix", d.Name)
	}
}

func TestExplanationsFitATerminal(t *testing.T) {
	const columns = 100
	for _, d := range All() {
		lines := strings.SplitSeq(d.Explanation(), "\n")
		for line := range lines {
			require.LessOrEqual(t, utf8.RuneCountInString(line), columns, line)
			require.NotContains(t, line, "](", "a terminal cannot follow a link")
		}
	}
}

func TestExplanationForGoHasNoOtherLanguage(t *testing.T) {
	otherLanguage := regexp.MustCompile(`Python|Node|jetcd|Rust|JSON API`)
	for _, d := range All() {
		if text := d.ExplanationForGo(); strings.Contains(d.Explanation(), "\n- clientv3") {
			require.Contains(t, text, "\n- clientv3", d.Name)
			require.NotRegexp(t, otherLanguage, text, d.Name)
		} else {
			require.Equal(t, d.Explanation(), text)
		}
	}
}
