package workspace

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/module"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

const layerTest = `package cart

import (
	"os"
	"runtime"
	"testing"

	"example.com/lib"
	"github.com/stormwatch/stormwatch"
)

func TestLayer(t *testing.T) {
	_, file, line, _ := runtime.Caller(0)
	t.Fatal(file, line, source, lib.Name, stormwatch.Name, os.Getenv("STORMWATCH_TEST"))
}
`

// writeFiles writes the files to a new temporary folder, and returns the folder. It also gives the test an empty user cache folder, but
// keeps Go's build cache.
func writeFiles(t *testing.T, files map[string]string) string {
	builds, err := gobuild.Command{}.Run(t.Context(), "env", "GOCACHE")
	require.NoError(t, err)
	t.Setenv("GOCACHE", builds)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GOWORK", "")

	tree := fstest.MapFS{}
	for name, content := range files {
		tree[name] = &fstest.MapFile{Data: []byte(content)}
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(dir, tree))
	return dir
}

func readFiles(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(content)
		return err
	}))
	return files
}

func cannotPatch(context.Context, gobuild.Command, string) (gobuild.Toolchain, overlay, error) {
	return gobuild.Toolchain{}, overlay{}, errors.New("an unknown Go")
}

func TestLayerIsTestedWithoutChangingTheModule(t *testing.T) {
	for _, root := range []string{"go.mod", "go.work"} {
		t.Run(root, func(t *testing.T) {
			files := map[string]string{
				"clone/go.mod":                          "module " + stormwatchModule + "\ngo 1.26.0\n",
				"clone/name.go":                         "package stormwatch\nconst Name = `clone`\n",
				"lib/go.mod":                            "module example.com/lib\n",
				"lib/name.go":                           "package lib\nconst Name = `lib`\n",
				"my shop/go.mod":                        "module example.com/shop\ngo 1.21\nrequire example.com/lib v1.0.0\n",
				"my shop/vendor/modules.txt":            "",
				"my shop/cart/cart.go":                  "package cart\nconst source = `original`\n",
				"my shop/cart/_stormwatch/cart.go":      "\ufeffpackage cart\r\nconst source = `corrected`\r\n",
				"my shop/cart/_stormwatch/tagged.go":    "//go:build never\n\npackage other\n",
				"my shop/cart/_stormwatch/cart_test.go": layerTest,
			}
			if root == "go.work" {
				files["my shop/go.work"] = "go 1.21\nuse .\n"
			}
			files["my shop/"+root] += "replace example.com/lib => ../lib\n"
			dir := writeFiles(t, files)
			t.Chdir(filepath.Join(dir, "my shop", "cart"))

			var out, notes strings.Builder
			command := TestCommand{Name: []string{"sw", "test"}, Stdout: &out, Stderr: &notes}
			status, err := command.run(t.Context(), []string{"-vet=off", "--clone=../../clone", "-mod=vendor"}, cannotPatch)
			require.NoError(t, err)
			require.Equal(t, 1, status)
			require.Contains(t, out.String(), "/_stormwatch/cart_test.go 13 corrected lib clone sw test --clone ../../clone", &notes)
			require.Contains(t, notes.String(), "_stormwatch/cart.go replaces cart.go")
			require.Contains(t, notes.String(), "cannot use the folder ../vendor")
			require.Regexp(t, "a mutex can stop the clock.*an unknown Go", notes.String())
			require.Equal(t, files, readFiles(t, dir))
		})
	}
}

const seedTest = `package demo

import (
	"math/rand"
	"os"
	"testing"
	"testing/synctest"

	"example.com/api"
)

func TestSeed(t *testing.T) {
	synctest.Test(t, func(*testing.T) {})
	rand.Seed(1)
	t.Log("seeded:", rand.Int() == rand.New(rand.NewSource(1)).Int(), api.Source, os.Getenv("STORMWATCH_TEST"))
}
`

func TestOldModuleBehindALinkKeepsItsDefaultsAndLayers(t *testing.T) {
	t.Chdir(writeFiles(t, map[string]string{
		"clone/go.mod":                         "module " + stormwatchModule + "\ngo 1.26.0\n",
		"shop/go.mod":                          "module shop\ngo 1.21\nrequire example.com/api v1.0.0\nreplace example.com/api => ./api\n",
		"shop/api/go.mod":                      "module example.com/api\n",
		"shop/api/api.go":                      "package api\nconst Source = `original`\n",
		"shop/api/_stormwatch/api.go":          "package api\nconst Source = `corrected`\n",
		"shop/_demo/demo.go":                   "package demo\n",
		"shop/_demo/_stormwatch/demo_test.go":  seedTest,
		"shop/_demo/_stormwatch/sub/a_test.go": "",
	}))
	require.NoError(t, os.Symlink("shop", "link"))

	var out strings.Builder
	command := TestCommand{Name: []string{"sw"}, Stdout: &out, Stderr: &out}
	_, err := command.run(t.Context(), strings.Fields("-C link -short --clone ../clone -vet=off -v ./_demo"), cannotPatch)
	require.NoError(t, err)
	require.Contains(t, out.String(), "seeded: true corrected sw -C link -short")
	require.Contains(t, out.String(), "_demo/_stormwatch/sub is not laid over")
}

func TestBadInputIsExplained(t *testing.T) {
	t.Chdir(writeFiles(t, map[string]string{"shop/go.mod": "module example.com/shop\n", "shop/_stormwatch/shop.go": ""}))
	for args, want := range map[string]string{
		"./...":                   "no go.mod in",
		"-C shop -cover":          "Go would ignore _stormwatch/shop.go",
		"-mod=vendored":           "want mod, readonly or vendor",
		"--clone":                 "--clone needs a value",
		"-C shop --clone .":       "name the root of a clone",
		"-C shop -overlay go.mod": "-overlay go.mod: invalid character",
	} {
		_, err := TestCommand{Stderr: io.Discard}.run(t.Context(), strings.Fields(args), cannotPatch)
		require.ErrorContains(t, err, want)
	}
}

func TestOtherArgumentsPassThrough(t *testing.T) {
	args := []string{"-run", "clone", "./...", "-args", "-clone", "x"}
	a, err := parseArguments(args)
	require.NoError(t, err)
	require.Equal(t, args, a.rest)
}

func requiring(version string, paths ...string) (all []requirement) {
	for _, path := range paths {
		all = append(all, requirement{Path: path, Version: version})
	}
	return all
}

func TestOnlyOlderPinsAreRaised(t *testing.T) {
	ours := manifest{Require: requiring("v1.10.0", "old", "new", "forked")}
	theirs := manifest{Replace: []replacement{
		{module.Version{Path: "old"}, module.Version{Path: "old", Version: "v1.9.0"}},
		{module.Version{Path: "new"}, module.Version{Path: "new", Version: "v1.11.0"}},
		{module.Version{Path: "forked"}, module.Version{Path: "fork", Version: "v1.0.0"}},
	}}
	b := build{notes: io.Discard}
	raised := b.replacements(project{modules: []manifest{theirs}}, ours)
	require.Equal(t, []replacement{{module.Version{Path: "old"}, module.Version{Path: "old", Version: "v1.10.0"}}}, raised)
}

// serveModules makes the go command download modules from a local folder. The map gives the require lines of each module's go.mod. The
// folder has no source code.
func serveModules(t *testing.T, modules map[module.Version]string) {
	files := map[string]string{}
	for m, requirements := range modules {
		files[m.Path+"/@v/"+m.Version+".mod"] = "module " + m.Path + "\n" + requirements
		files[m.Path+"/@v/"+m.Version+".info"] = `{"Version": "` + m.Version + `"}`
	}
	t.Setenv("GOPROXY", "file://"+writeFiles(t, files))
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOSUMDB", "off")
}

func TestWorkspaceNamesTheVersionsThatItRaises(t *testing.T) {
	const client, old = "go.etcd.io/etcd/client/v3", "v0.0.0-20210602131652-f16073e35f0c"
	t.Chdir(writeFiles(t, map[string]string{
		"clone/go.mod":         "module " + stormwatchModule + "\ngo 1.21\nrequire " + client + " v3.7.4\n",
		"shop/go.mod":          "module example.com/shop\nrequire " + client + " v3.5.0\nreplace example.com/shop => ./\n",
		"shop/shop.go":         "package shop\n",
		"shop/faults/go.mod":   "module example.com/shop/faults\n",
		"shop/faults/go.work":  "go 1.21\nuse .\nuse ..\nuse ../../clone\n",
		"shop/faults/tests.go": "package faults\n",
	}))
	serveModules(t, map[module.Version]string{
		{Path: client, Version: "v3.5.0"}:        "require " + splitGenproto.Path + " " + old,
		{Path: client, Version: "v3.7.4"}:        "",
		{Path: splitGenproto.Path, Version: old}: "",
		splitGenproto:                            "",
	})

	for _, args := range []string{"-C shop --clone ../clone", "-C shop/faults"} {
		var out strings.Builder
		status, err := TestCommand{Stdout: &out, Stderr: &out}.run(t.Context(), strings.Fields(args), cannotPatch)
		require.NoError(t, err)
		require.Zero(t, status, out.String())
		require.Contains(t, out.String(), "the tests use "+client+" v3.7.4, but example.com/shop has v3.5.0")
		require.Contains(t, out.String(), "since "+old+" would make imports ambiguous")
	}
}

// Stormwatch's own dependencies bring genproto into every workspace. If that version counted as too old, every user would get a needless
// replace line, and a note about ambiguous imports.
func TestOwnGenprotoNeedsNoReplacement(t *testing.T) {
	selected := selectVersions(t.Context(), gobuild.Command{Env: []string{"GOWORK=off"}})
	own := selected[splitGenproto.Path].Version
	require.NotEmpty(t, own)
	require.False(t, isOlder(own, splitGenproto.Version), own)
}

func TestWorkspaceKeepsTheSettingsOfGoWork(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"go.mod":  "module example.com/shop\ngo 1.21\n",
		"go.work": "go 1.21\ntoolchain go1.22.0\ngodebug panicnil=1\nuse .\n",
	})
	p, err := loadProject(t.Context(), gobuild.Command{Dir: dir, Env: []string{"GOWORK=auto"}})
	require.NoError(t, err)
	require.Contains(t, p.goWork(), "\ntoolchain go1.22.0\n")
	require.Contains(t, p.goWork(), "\ngodebug panicnil=1\n")
}

func TestLinkerFlagsArePassedAndRepeated(t *testing.T) {
	a, err := parseArguments([]string{"-ldflags=-X main.a=b", "."})
	require.NoError(t, err)
	require.Equal(t, []string{"-ldflags", "-X main.a=b"}, a.repeated)
	require.Equal(t, []string{"-ldflags", "-X main.a=b", "."}, a.rest)
}

func TestPatchesAreTriedWithTheUsersCgo(t *testing.T) {
	t.Chdir(writeFiles(t, map[string]string{"go.mod": "module " + stormwatchModule + "\n"}))
	t.Setenv("CGO_ENABLED", "1")
	var cgo string
	patch := func(ctx context.Context, goCommand gobuild.Command, scratch string) (gobuild.Toolchain, overlay, error) {
		cgo, _ = goCommand.Run(ctx, "env", "CGO_ENABLED")
		return cannotPatch(ctx, goCommand, scratch)
	}
	_, err := TestCommand{Stderr: io.Discard}.run(t.Context(), nil, patch)
	require.NoError(t, err)
	require.Equal(t, "1", cgo)
}

func TestExcludedVersionAndOldForkAreNamed(t *testing.T) {
	ours := manifest{Require: requiring("v1.1.0", "excluded", "forked", "free")}
	theirs := manifest{
		Exclude: []module.Version{{Path: "excluded", Version: "v1.1.0"}},
		Replace: []replacement{{module.Version{Path: "forked"}, module.Version{Path: "fork", Version: "v1.0.0"}}},
	}
	var notes strings.Builder
	b := build{notes: &notes}
	b.noteObstacles(project{modules: []manifest{theirs}}, ours)
	require.Regexp(t, `^.*needs excluded v1.1.0.*\n.*needs forked v1.1.0.*\n$`, notes.String())
}

func TestFailedBuildPointsToTheEdits(t *testing.T) {
	const client = "go.etcd.io/etcd/client/v3"
	for name, c := range map[string]struct {
		version, statement, flag string
		wantsNote                bool
	}{
		"points to the edits for etcd 3.7 when a module with client 3.6 does not compile": {"v3.6.0", "t.Size()", "-v", true},
		"points to the edits for etcd 3.7 after a compile error with -json":               {"v3.6.0", "t.Size()", "-json", true},
		"does not point to the edits when the module already uses client 3.7":             {"v3.7.0", "t.Size()", "-v", false},
		"does not point to the edits when a failed test prints text like a compile error": {
			"v3.6.0", "t.Fatal(`Size undefined`)", "-v", false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(writeFiles(t, map[string]string{
				"clone/go.mod":      "module " + stormwatchModule + "\ngo 1.21\nrequire " + client + " v3.7.4\n",
				"shop/go.mod":       "module example.com/shop\nrequire " + client + " " + c.version + "\n",
				"shop/shop_test.go": "package shop\nimport \"testing\"\nfunc TestShop(t *testing.T) { " + c.statement + " }\n",
			}))
			serveModules(t, map[module.Version]string{{Path: client, Version: c.version}: "", {Path: client, Version: "v3.7.4"}: ""})

			var out strings.Builder
			args := strings.Fields("-C shop --clone ../clone -vet=off " + c.flag)
			status, err := TestCommand{Stdout: &out, Stderr: &out}.run(t.Context(), args, cannotPatch)
			require.NoError(t, err)
			require.Equal(t, 1, status)
			require.Regexp(t, `(?s)Size undefined.*FAIL`, out.String())
			hasNote := strings.HasSuffix(out.String(), "docs/reference/init.md#edits-for-etcd-37\n")
			require.Equal(t, c.wantsNote, hasNote, out.String())
		})
	}
}
