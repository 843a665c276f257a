package repotest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// proseFields are the fields that hold text for people, which may be reworded at any time.
var proseFields = []string{"Evidence", "Cause", "Why", "Text", "Word", "What", "Problem"}

// matcher matches the functions of strings and the methods of regexp that search a text.
var matcher = regexp.MustCompile(`^(Contains|Has|Cut|Trim(Pre|Suf)fix|(Last)?Index|Count|Split|Replace|EqualFold|Match|Find)`)

// Code must not search the fields that hold text for people, because that text may be reworded. The test detects a search only if the field
// is passed directly to the search function. It allows splitting at punctuation and line breaks, which only serves layout.
func TestNoCodeSearchesProseFields(t *testing.T) {
	files := token.NewFileSet()
	require.NoError(t, filepath.WalkDir("../../../harness", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") ||
			strings.HasSuffix(filepath.ToSlash(path), "report/migrate.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if call, ok := node.(*ast.CallExpr); ok && searchesProse(call) {
				t.Errorf("%s: this searches a sentence: record the fact in a field instead", files.Position(call.Pos()))
			}
		}
		return nil
	}))
}

func searchesProse(call *ast.CallExpr) bool {
	function, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !matcher.MatchString(function.Sel.Name) || len(call.Args) == 0 {
		return false
	}
	if field, ok := call.Args[0].(*ast.SelectorExpr); !ok || !slices.Contains(proseFields, field.Sel.Name) {
		return false
	}
	if len(call.Args) == 1 {
		// Replace with one argument is the method of a strings.Replacer. It is allowed, because it only renames the members in a fault's
		// expression.
		return function.Sel.Name != "Replace"
	}
	literal, ok := call.Args[1].(*ast.BasicLit)
	return !ok || strings.Trim(strings.ReplaceAll(literal.Value, `\n`, ""), `"'.;: `) != ""
}
