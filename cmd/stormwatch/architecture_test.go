package main

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	architecturePage = "docs/architecture.md"
	module           = "github.com/stormwatch/stormwatch/"
)

// importLevels returns the line of each package in the import diagram.
func importLevels(t *testing.T) map[string]int {
	t.Helper()
	level := map[string]int{}
	for _, b := range blocks(t, architecturePage) {
		if b.label != labelImports {
			continue
		}
		for i, line := range strings.Split(b.text, "\n")[1:] { // skip the column headings
			for name := range strings.FieldsSeq(line) {
				require.NotContains(t, level, name, "a package may appear only once")
				level[name] = i
			}
		}
	}
	require.NotEmpty(t, level, "%s has no picture of the imports", architecturePage)
	return level
}

// imports returns each package's imports from this module, ignoring tests.
func imports(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, top := range []string{"cmd", "deploy", "fakes", "harness", "internal", "manager", "scenarios"} {
		require.NoError(t, filepath.WalkDir(filepath.Join(root, top), func(path string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") ||
				strings.Contains(path, "testdata") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
			if err != nil {
				return err
			}
			dir, err := filepath.Rel(root, filepath.Dir(path))
			if err != nil {
				return err
			}
			name := filepath.ToSlash(dir)
			if _, known := all[name]; !known {
				all[name] = nil // include packages without imports
			}
			for _, i := range file.Imports {
				imported, err := strconv.Unquote(i.Path.Value)
				if err != nil {
					return err
				}
				if ours, ok := strings.CutPrefix(imported, module); ok {
					all[name] = append(all[name], ours)
				}
			}
			return nil
		}))
	}
	return all
}

// testOnlyPackage may be imported only by tests. It is the only package below manager that may import the harness.
const testOnlyPackage = "manager/internal/testcluster"

func TestImportsPointDownward(t *testing.T) {
	level, all := importLevels(t), imports(t)
	for name, imported := range all {
		if name == testOnlyPackage {
			continue
		}
		require.Contains(t, level, name, "%s does not show this package: put it above what it imports, which is %v", architecturePage,
			imported)
		for _, other := range imported {
			require.Contains(t, level, other, "%s does not show this package, which %s imports", architecturePage, name)
			require.Less(t, level[name], level[other], "%s imports %s, which %s does not show below it", name, other, architecturePage)
		}
	}
	for name := range level {
		require.Contains(t, all, name, "%s shows a package that is not there", architecturePage)
	}
}

func TestNoForbiddenImports(t *testing.T) {
	never := map[string]*regexp.Regexp{
		"harness":       regexp.MustCompile(`^(fakes|scenarios|manager|cmd)\b`),
		"manager":       regexp.MustCompile(`^(harness|fakes|scenarios|cmd)\b`),
		"manager/guard": regexp.MustCompile(`.`),
		"fakes":         regexp.MustCompile(`^(manager|scenarios|cmd)\b`),
		"scenarios":     regexp.MustCompile(`^cmd\b`),
	}
	for name, imported := range imports(t) {
		require.NotContains(t, imported, testOnlyPackage, "imported by %s", name)
		if name == testOnlyPackage {
			imported = slices.DeleteFunc(imported, func(other string) bool { return strings.HasPrefix(other, "harness/") })
		}
		for side, not := range never {
			if name != side && !strings.HasPrefix(name, side+"/") {
				continue
			}
			for _, other := range imported {
				require.NotRegexp(t, not, other, "imported by %s", name)
			}
		}
	}
}

// Every Go file that the page names must exist.
func TestArchitecturePageFilesExist(t *testing.T) {
	named := regexp.MustCompile("`([a-z_/]+\\.go)`").FindAllStringSubmatch(readRepoFile(t, architecturePage), -1)
	require.NotEmpty(t, named)
	for _, m := range named {
		require.FileExists(t, filepath.Join(root, m[1]))
	}
}
