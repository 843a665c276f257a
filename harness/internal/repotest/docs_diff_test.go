package repotest

import (
	"fmt"
	"go/format"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// edit applies a diff block of a document to the file that the block names. The result must be formatted Go code.
func (s *shell) edit(t *testing.T, b block) {
	t.Helper()
	if s.parseOnly { // commands are only parsed, so the file to edit has not been created
		return
	}
	file := filepath.Join(s.dir, b.file())
	before, err := os.ReadFile(file)
	require.NoError(t, err, b)
	after, err := applyDiff(string(before), b.text)
	require.NoError(t, err, b)
	formatted, err := format.Source([]byte(after))
	require.NoError(t, err, b)
	require.Equal(t, string(formatted), after, "%s leaves the file unformatted", b)
	require.NoError(t, os.WriteFile(file, formatted, 0o600))
}

// applyDiff returns the text after the edits of a diff. The diff has no line numbers, and a line "@@" separates its hunks. So the unchanged
// and removed lines of each hunk must occur exactly once in the text.
func applyDiff(text, diff string) (string, error) {
	text = "\n" + text // every line now follows a line break, so a hunk cannot match the end of a longer line
	for hunk := range strings.SplitSeq(diff, "@@\n") {
		before, after := "\n", "\n"
		for line := range strings.Lines(hunk) {
			switch line[0] {
			case ' ':
				before += line[1:]
				after += line[1:]
			case '-':
				before += line[1:]
			case '+':
				after += line[1:]
			default:
				return "", fmt.Errorf("the line %q must begin with a space, - or +", line)
			}
		}
		if n := strings.Count(text, before); n != 1 {
			return "", fmt.Errorf("the file has these lines %d times, want once:%s", n, before)
		}
		text = strings.Replace(text, before, after, 1)
	}
	return text[1:], nil
}

func TestDocumentedDiffsMustMatchOnce(t *testing.T) {
	const text = "one\ntwo\nthree\ntwo\n"
	edited, err := applyDiff(text, "-one\n+first\n@@\n three\n+more\n")
	require.NoError(t, err)
	require.Equal(t, "first\ntwo\nthree\nmore\ntwo\n", edited)

	for diff, want := range map[string]string{"-two\n": "2 times", "-ree\n": "0 times", "one\n": "must begin with"} {
		_, err := applyDiff(text, diff)
		require.ErrorContains(t, err, want)
	}
}
