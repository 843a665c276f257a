package promise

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
	source   string // with its comment
	isMethod bool
	// names are the identifiers that it uses alone, and selectors those that it uses after a dot.
	names, selectors []string
}

// codeOf returns declarations of package snippets, followed by all that they use, and preceded by their imports.
func codeOf(names []string) string {
	file, _ := parser.ParseFile(token.NewFileSet(), "", snippets, parser.ParseComments) // it is compiled too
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

// helpers returns the names of the declarations that d uses. It tells methods apart by their names alone.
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

// sourceOf returns the text of a node with its comment, which may be nil. The positions of a set's first file begin at 1.
func sourceOf(comment *ast.CommentGroup, node ast.Node) string {
	start := node.Pos()
	if comment != nil {
		start = comment.Pos()
	}
	return snippets[start-1 : node.End()-1]
}
