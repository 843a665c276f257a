package cluster

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
)

// Every failpoint needs an entry in the table rows, which describes its effect. The checks would treat a failpoint without an entry as
// harmless.
func TestEachPointHasARow(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../inject/point/point.go", nil, 0)
	require.NoError(t, err)

	var declared []point.Name
	for _, decl := range file.Decls {
		if names := stringConstants(t, decl); slices.Contains(names, point.WALSave) {
			declared = names
		}
	}
	require.ElementsMatch(t, declared, slices.Collect(maps.Keys(rows)))
}

func stringConstants(t *testing.T, decl ast.Decl) (names []point.Name) {
	ast.Inspect(decl, func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, err := strconv.Unquote(literal.Value)
			require.NoError(t, err)
			names = append(names, point.Name(text))
		}
		return true
	})
	return names
}
