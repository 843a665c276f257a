package explain

import (
	_ "embed"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
)

//go:embed snippets/snippets.go
var snippets string

// declaration is a function, a method, a type or a variable of package snippets.
type declaration struct {
	source   string // the declaration's source text, including its doc comment
	isMethod bool
	// names are the unqualified identifiers that the declaration uses, and selectors are the identifiers that it uses after a dot.
	names, selectors []string
}

// codeOf returns the source of the named declarations in package snippets, followed by every declaration that they depend on. The imports
// that they need come first.
func codeOf(names []string) string {
	// Parsing cannot fail, because the embedded file is also compiled as a package.
	file, _ := parser.ParseFile(token.NewFileSet(), "", snippets, parser.ParseComments)
	all := declarationsOf(file)

	var sources, used []string
	names = slices.Clone(names)
	for i := 0; i < len(names); i++ {
		d := all[names[i]]
		sources = append(sources, d.source)
		used = append(used, d.names...)
		for _, helper := range d.helpers(all) {
			if !slices.Contains(names, helper) {
				names = append(names, helper)
			}
		}
	}
	return importsOf(file, used) + "\n\n" + strings.Join(sources, "\n\n")
}

// helpers returns the names of the declarations that d uses. Methods are matched by name only, without regard to their receiver type.
func (d declaration) helpers(all map[string]declaration) (helpers []string) {
	for _, name := range d.names {
		if other, ok := all[name]; ok && !other.isMethod {
			helpers = append(helpers, name)
		}
	}
	for _, name := range d.selectors {
		if all[name].isMethod {
			helpers = append(helpers, name)
		}
	}
	return helpers
}

func declarationsOf(file *ast.File) map[string]declaration {
	all := map[string]declaration{}
	for _, node := range file.Decls {
		var d declaration
		ast.Inspect(node, d.noteUse)
		switch node := node.(type) {
		case *ast.FuncDecl:
			d.source = sourceOf(node.Doc, node)
			d.isMethod = node.Recv != nil
			all[node.Name.Name] = d
		case *ast.GenDecl:
			if node.Tok != token.IMPORT {
				d.source = sourceOf(node.Doc, node)
				all[d.names[0]] = d
			}
		}
	}
	return all
}

// noteUse is a visitor for ast.Inspect.
func (d *declaration) noteUse(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.Ident:
		d.names = append(d.names, node.Name)
	case *ast.SelectorExpr:
		d.selectors = append(d.selectors, node.Sel.Name)
		ast.Inspect(node.X, d.noteUse)
		return false
	}
	return true
}

// importsOf returns the import declaration of a file, with only the packages whose names are used.
func importsOf(file *ast.File, used []string) string {
	var standard, others string
	for _, spec := range file.Imports {
		if !slices.Contains(used, packageName(spec)) {
			continue
		}
		line := "\t" + sourceOf(nil, spec) + "\n"
		if strings.Contains(spec.Path.Value, ".") {
			others += line
		} else {
			standard += line
		}
	}
	return "import (\n\t" + strings.TrimSpace(standard+"\n"+others) + "\n)"
}

func packageName(spec *ast.ImportSpec) string {
	if spec.Name != nil {
		return spec.Name.Name
	}
	importPath := strings.Trim(spec.Path.Value, `"`)
	return path.Base(strings.TrimSuffix(importPath, "/v2"))
}

// sourceOf returns the source text of a node, including its doc comment if that is not nil. A token.Pos in the first file of a FileSet is
// the byte offset plus 1.
func sourceOf(comment *ast.CommentGroup, node ast.Node) string {
	start := node.Pos()
	if comment != nil {
		start = comment.Pos()
	}
	return snippets[start-1 : node.End()-1]
}
