package repotest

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
	architecturePage = "docs/reference/architecture.md"
	module           = "github.com/stormwatch/stormwatch/"
	extensions       = "harness/internal/extensions/"
)

// layer is one box in the diagram of layers in docs/reference/architecture.md.
type layer struct {
	name  string
	depth int // 1 at the top
}

// layers returns the layer of each folder that the diagram in docs/reference/architecture.md names.
func layers(t *testing.T) map[string]layer {
	t.Helper()

	all := blocks(t, architecturePage)
	i := slices.IndexFunc(all, func(b block) bool { return b.label == labelImports })
	require.GreaterOrEqual(t, i, 0, "%s must have the picture of the layers", architecturePage)
	picture := all[i]

	byFolder := map[string]layer{}
	var current layer
	for _, row := range layerRow.FindAllStringSubmatch(picture.text, -1) {
		if name := row[1]; name != "" {
			current = layer{name: name, depth: current.depth + 1}
		}

		for folder := range strings.FieldsSeq(row[2]) {
			if rest, ok := strings.CutPrefix(folder, "extensions/"); ok {
				folder = extensions + rest
			}
			require.NotContains(t, byFolder, folder, "a folder may appear only once")
			require.DirExists(t, filepath.Join(root, folder))
			byFolder[folder] = current
		}
	}
	return byFolder
}

// layerRow matches one line of a box in the diagram of layers. The first group is the layer's name, which only the first line of a box has.
// The second group is the folders that are listed beside the box.
var layerRow = regexp.MustCompile(`│ (\w*).*│(.*)`)

// layerOf returns the layer of a package. If the diagram does not name the package, it uses the nearest parent folder that the diagram
// names.
func layerOf(t *testing.T, byFolder map[string]layer, pkg string) layer {
	t.Helper()

	for folder := pkg; folder != "."; folder = filepath.ToSlash(filepath.Dir(folder)) {
		if found, ok := byFolder[folder]; ok {
			return found
		}
	}

	t.Fatalf("%s shows no layer for %s", architecturePage, pkg)
	return layer{}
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
	byFolder := layers(t)

	for name, imported := range imports(t) {
		from := layerOf(t, byFolder, name)
		for _, other := range imported {
			if to := layerOf(t, byFolder, other); to.depth < from.depth {
				t.Errorf("%s imports %s, but %s shows the layer %q below %q", name, other, architecturePage, from.name, to.name)
			}
		}
	}
}

// extensionImporters are the packages outside the extensions that import one. The list may only shrink.
var extensionImporters = []string{
	"harness",
	"harness/cli",
	"harness/cli/internal/attend",
	"harness/cli/internal/config",
	"harness/cli/internal/runner",
	"harness/etcdtest",
	"harness/etcdtest/contract",
	"harness/etcdtest/internal/chaos",
	"harness/etcdtest/internal/search",
	"harness/fault",
	"harness/internal/client/managers",
	"harness/internal/etcd/cluster",
	"harness/internal/inject/rpc",
	"harness/internal/judge",
	"harness/internal/judge/diagnosis",
	"harness/internal/judge",
	"harness/cli/internal/lab",
	"harness/internal/judge/check",
	"harness/record",
	"harness/schedule",
	"harness/virtual",
}

func TestOnlyListedPackagesImportExtensions(t *testing.T) {
	isExtension := func(name string) bool { return strings.HasPrefix(name, extensions) }

	var found []string
	for name, imported := range imports(t) {
		if !isExtension(name) && slices.ContainsFunc(imported, isExtension) {
			found = append(found, name)
		}
	}

	require.Subset(t, extensionImporters, found, "the list may only shrink: move the code that needs an extension into it")
	require.Subset(t, found, extensionImporters, "this package imports no extension: remove it from the list")
}

func TestNoForbiddenImports(t *testing.T) {
	never := map[string]*regexp.Regexp{
		"manager":                regexp.MustCompile(`^(harness|fakes|scenarios|cmd)\b`),
		"manager/internal/guard": regexp.MustCompile(`.`),
		"fakes":                  regexp.MustCompile(`^(manager|scenarios|cmd)\b`),
		"scenarios":              regexp.MustCompile(`^cmd\b`),
	}
	for name, imported := range imports(t) {
		require.NotContains(t, imported, testOnlyPackage, "imported by %s", name)
		if name == testOnlyPackage {
			imported = slices.DeleteFunc(imported, func(other string) bool { return strings.HasPrefix(other, "harness") })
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

// Someone who reads the code of an ordinary run should not have to understand Kubernetes. So that code may import only one of the
// Kubernetes packages, kubernetes/controller.
func TestOrdinaryRunImportsNoKubernetes(t *testing.T) {
	all := imports(t)
	for _, name := range []string{"harness", "harness/internal/client/managers", extensions + "programs"} {
		require.NotEmpty(t, all[name], name)
		for _, other := range all[name] {
			if other != extensions+"kubernetes/controller" {
				require.NotContains(t, other, "/kube", "imported by %s", name)
			}
		}
	}
}

// Only the packages that judge a run may import package oracle. Other packages of the harness get the names of the checks from package
// checktable, and packages outside the harness write those names as plain strings, as users do.
func TestOnlyPackagesThatJudgeImportChecks(t *testing.T) {
	judges := []string{
		"harness", "harness/internal/judge", "harness/internal/judge/rejudge", "harness/cli/internal/lab", "harness/internal/search/soak",
	}
	for name, imported := range imports(t) {
		if slices.Contains(imported, "harness/internal/judge/check") {
			require.Contains(t, judges, name)
		}
	}
}

func TestArchitecturePageFilesExist(t *testing.T) {
	named := regexp.MustCompile("`([a-z_/]+\\.go)`").FindAllStringSubmatch(readRepoFile(t, architecturePage), -1)
	require.NotEmpty(t, named)
	for _, m := range named {
		require.FileExists(t, filepath.Join(root, m[1]))
	}
}
