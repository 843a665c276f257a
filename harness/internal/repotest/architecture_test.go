package repotest

import (
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	architecturePage = "ARCHITECTURE.md"
	module           = "github.com/stormwatch/stormwatch/"
)

// treeRow matches one line of the tree of folders. The groups are its indentation, the folder, and the description.
var treeRow = regexp.MustCompile(`(?m)^( *)(\S+)/ *(.*)$`)

func TestTreeDescribesEachPackage(t *testing.T) {
	all := blocks(t, architecturePage)
	i := slices.IndexFunc(all, func(b block) bool { return b.label == labelFolders })
	require.GreaterOrEqual(t, i, 0, "%s must have the tree of folders", architecturePage)

	descriptions := map[string]string{}
	var parents []string
	for _, row := range treeRow.FindAllStringSubmatch(all[i].text, -1) {
		depth := len(row[1]) / 2
		parents = append(parents[:depth], row[2])
		folder := strings.Join(parents, "/")
		require.DirExists(t, filepath.Join(root, folder))
		descriptions[folder] = row[3]
	}

	for name := range imports(t) {
		assert.NotEmpty(t, descriptions[name], "add %s to the tree in %s", name, architecturePage)
	}
}

// imports returns each package's imports from this module, ignoring tests.
func imports(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, top := range []string{"cmd", "fakes", "harness", "internal", "manager", "scenarios"} {
		require.NoError(t, filepath.WalkDir(filepath.Join(root, top), func(file string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() || filepath.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") ||
				strings.Contains(file, "testdata") {
				return err
			}
			parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
			if err != nil {
				return err
			}
			dir, err := filepath.Rel(root, filepath.Dir(file))
			if err != nil {
				return err
			}
			name := filepath.ToSlash(dir)
			if _, known := all[name]; !known {
				all[name] = nil // include packages without imports
			}
			for _, i := range parsed.Imports {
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

// isIn reports whether a package is one of the folders, or lies below one. The folders are separated by spaces. A folder that ends in "/."
// stands only for the package in that folder.
func isIn(name, folders string) bool {
	return slices.ContainsFunc(strings.Fields(folders), func(folder string) bool {
		return name == path.Clean(folder) || strings.HasPrefix(name, folder+"/")
	})
}

// The architecture page gives the reasons for these rules.
func TestNoForbiddenImports(t *testing.T) {
	const (
		engines  = "harness/virtual harness/embedded harness/process harness/internal/etcd "
		drivers  = "harness/. harness/cli harness/internal/search harness/internal/report harness/report "
		running  = engines + drivers + "harness/internal/client harness/internal/inject/rpc harness/internal/inject/link "
		judge    = "harness/internal/judge "
		rejudge  = "harness/internal/judge/rejudge"
		testOnly = "manager/internal/testcluster"
		// These are the only general helpers that handle runs.
		aboutRuns = "internal/batch internal/selfcheck internal/testutil/invariant internal/testutil/realtime"
	)
	rules := []struct{ from, except, never string }{
		{from: "harness internal", except: rejudge, never: "cmd scenarios fakes manager"},
		{from: "internal", except: aboutRuns, never: "harness"},
		{from: "harness/record harness/bound harness/internal/model", never: running + judge},
		{from: judge, except: rejudge, never: running},
		{from: engines + "harness/internal/inject", never: drivers + judge},
		{from: "harness/internal/client harness/internal/kubernetes", never: drivers},
		{from: "harness", except: "harness/cli", never: "harness/cli"},
		{from: "manager", except: testOnly, never: "harness fakes scenarios cmd " + testOnly},
		{from: "manager/internal/guard", never: "manager internal"},
		{from: "fakes", never: "manager scenarios cmd"},
	}

	for name, imported := range imports(t) {
		for _, rule := range rules {
			if !isIn(name, rule.from) || isIn(name, rule.except) {
				continue
			}
			for _, other := range imported {
				assert.False(t, isIn(other, rule.never), "%s must not import %s", name, other)
			}
		}
	}
}

// Someone who reads the code of an ordinary run should not have to understand Kubernetes, so this list may only shrink.
func TestOnlyListedPackagesImportKubernetes(t *testing.T) {
	const extension = "harness/internal/kubernetes"
	want := map[string][]string{
		"harness":                            {"controller"},
		"harness/cli":                        {"apiserver"},
		"harness/cli/internal/config":        {"apiserver"},
		"harness/fault":                      {"controller", "objects"},
		"harness/internal/client/subprocess": {"apiserver", "audit"},
		"harness/internal/judge":             {"objects"},
		"harness/internal/judge/check":       {"audit", "objects"},
		"harness/internal/judge/diagnosis":   {"audit"},
		"harness/internal/model/recorder":    {"audit"},
		"harness/record":                     {"audit"},
	}

	found := map[string][]string{}
	for name, imported := range imports(t) {
		for _, other := range slices.Compact(slices.Sorted(slices.Values(imported))) {
			if isIn(other, extension) && !isIn(name, extension) {
				found[name] = append(found[name], path.Base(other))
			}
		}
	}
	require.Equal(t, want, found)
}

func TestArchitecturePageFilesExist(t *testing.T) {
	named := regexp.MustCompile("`([a-z_/]+\\.go)`").FindAllStringSubmatch(readRepoFile(t, architecturePage), -1)
	require.NotEmpty(t, named)
	for _, m := range named {
		require.FileExists(t, filepath.Join(root, m[1]))
	}
}
