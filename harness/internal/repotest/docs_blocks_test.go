package repotest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// In the documents, the line that opens a fenced code block may have one of these labels instead of a file name.
const (
	labelPrints  = "prints"
	labelFolders = "folders"
)

// A block is one fenced block of a document. The line that opens it says what it is:
//
//	sh             commands, one per line; " # fails" marks a command that must exit with status 1, and " # until Ctrl-C"
//	               marks a background command, see [background]; later commands may use the $NAME of an export
//	sh FILE        a script, written as text FILE is; a separate test runs it
//	text FILE      a file, written to where the commands of the document run
//	text prints    lines that the last command prints, in this order; an ellipsis at the end of a line matches the rest
//	text folders   the tree of folders, see TestTreeDescribesEachPackage
//	text           an illustration, which is not run; see [needsUserProgram]
//	json           a sample of a file format
//	go FILE        a whole Go file, written as text FILE is
//	diff FILE      an edit of a Go file that an earlier block or command has written, see [applyDiff]
//	python FILE    the same in another language, also js
//	go             a piece of Go code, which must appear in a Go file of this repository
type block struct {
	document string
	line     int // the number of the line that opens the block
	language string
	label    string // a file name, labelPrints, labelFolders, or empty
	text     string
}

// file returns the name of the file that the block shows, or "" if the block shows no file.
func (b block) file() string {
	if b.label == labelPrints || b.label == labelFolders {
		return ""
	}
	return b.label
}

func (b block) String() string { return fmt.Sprintf("%s:%d", b.document, b.line) }

// blocks returns the fenced code blocks of a document. It fails the test if the document has an indented code block, because such a block
// has no label that says how to test it.
func blocks(t *testing.T, document string) []block {
	t.Helper()
	var list []block
	var open *block
	blank := false
	for i, line := range strings.Split(readRepoFile(t, document), "\n") {
		fence, isFence := strings.CutPrefix(line, "```")
		switch {
		case isFence && open == nil:
			language, about, _ := strings.Cut(fence, " ")
			open = &block{document: document, line: i + 1, language: language, label: about}
			languages := []string{"sh", "text", "go", "python", "js", "json", "yaml", "diff"}
			require.Contains(t, languages, language, "%s: a block must say what it is", open)
		case isFence:
			list = append(list, *open)
			open = nil
		case open != nil:
			open.text += line + "\n"
		default:
			require.False(t, blank && strings.HasPrefix(line, "    "), "%s:%d: fence this code, and say what it is", document, i+1)
		}
		blank = strings.TrimSpace(line) == ""
	}
	require.Nil(t, open, "%s ends in a block", document)
	return list
}

// documentedCommand is one command in an sh block of a document.
type documentedCommand struct {
	text       string // the command line without its trailing comment
	fails      bool
	background bool // the command is marked "# until Ctrl-C", so it runs in the background
}

// commands returns the commands of a block. A backslash at the end of a line continues it.
func (b block) commands() []documentedCommand {
	var list []documentedCommand
	for line := range strings.Lines(strings.ReplaceAll(b.text, "\\\n", " ")) {
		text, comment, _ := strings.Cut(strings.TrimSpace(line), " #")
		if text = strings.TrimSpace(text); text != "" && !strings.HasPrefix(text, "#") {
			comment = strings.TrimSpace(comment)
			list = append(list, documentedCommand{text, strings.HasPrefix(comment, "fails"), strings.HasPrefix(comment, "until Ctrl-C")})
		}
	}
	return list
}

// numberPattern matches numbers, which can vary between runs with the order of simultaneous events.
var numberPattern = regexp.MustCompile(`\d+(\.\d+)?`)

// requirePrinted checks that the output contains the block's lines in order, ignoring numbers.
func (b block) requirePrinted(t *testing.T, output string) {
	t.Helper()
	printed := strings.Split(normalizeOutput(output), "\n")
	for line := range strings.Lines(b.text) {
		want := strings.TrimSpace(normalizeOutput(line))
		begin, open := strings.CutSuffix(want, " …")
		for {
			require.NotEmpty(t, printed, "%s: the command does not print, in this order, %q; it prints\n%s", b, line, output)
			next := strings.TrimSpace(printed[0])
			printed = printed[1:]
			if next == want || open && strings.HasPrefix(next, begin) {
				break
			}
		}
	}
}

// normalizeOutput returns a text with its numbers replaced by 0, and with single spaces.
func normalizeOutput(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		line = strings.Join(strings.Fields(numberPattern.ReplaceAllString(line, "0")), " ")
		lines = append(lines, strings.ReplaceAll(line, "[ ", "[")) // a transcript pads its timestamps to a fixed width
	}
	return strings.Join(lines, "\n")
}

// goSource returns the lines of all Go files of the repository, without indentation.
func goSource(t *testing.T) string {
	t.Helper()
	all, err := readGoSource()
	require.NoError(t, err)
	return all
}

var readGoSource = sync.OnceValues(func() (string, error) {
	var all strings.Builder
	err := filepath.WalkDir(root, func(path string, d os.DirEntry, err error) error {
		// The folder .build may hold the sources of the patched Go runtime, which are not part of the repository.
		if path == filepath.Join(root, ".build") {
			return filepath.SkipDir
		}
		if err != nil || d.IsDir() || filepath.Ext(path) != ".go" {
			return err
		}
		source, err := os.ReadFile(path)
		all.WriteString(unindented(string(source)))
		return err
	})
	return all.String(), err
})

func unindented(source string) string {
	var lines strings.Builder
	for line := range strings.Lines(source) {
		lines.WriteString(strings.TrimSpace(line) + "\n")
	}
	return lines.String()
}
