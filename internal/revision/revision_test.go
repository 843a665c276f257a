//go:build unix

package revision

import (
	"archive/zip"
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/gobuild"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// layout makes a tiny Stormwatch, and beside it a repository whose service has its adapter in a nested module. The adapter prints the age
// of Stormwatch and of the service. The script ends in the adapter's module.
const layout = `
module() { mkdir -p $1; printf 'module %s\ngo 1.26.0\n' $2 > $1/go.mod; }
age() { mkdir -p $1; printf 'package %s\nconst Age = "%s"\n' $(basename $1) $2 > $1/age.go; }
service() { printf 'package shop\n%b\n' "$1" > ../age.go; }
depend() { go -C $1 get example.com/lib@$2; }
commit() { git add -A :/ "$@"; git commit -qm change; }

sw=github.com/stormwatch/stormwatch
module sw $sw; age sw/harness today
module shop example.com/shop; age shop old
cd shop; git init -q
module own example.com/shop/own; cd own; mkdir mine
go mod edit -require $sw@v0.0.0 -replace $sw=../../sw -require example.com/shop@v0.0.0 -replace example.com/shop=..
cat > mine/main.go <<END
package main
import ("example.com/shop"; "$sw/harness")
func main() { print(harness.Age, " ", shop.Age) }
END
`

// change commits the old service, and changes it.
const change = `
commit; service 'const Age = "new"'
`

// fromLibrary makes the service take its age from the module example.com/lib.
const fromLibrary = `service 'import "example.com/lib"\nconst Age = lib.Age'
`

// usesLibrary commits a service that uses version 1 of example.com/lib, and edits a comment. vendored does so with a folder vendor.
const (
	usesLibrary = fromLibrary + "depend .. v1.1.0; go mod tidy; commit; echo // >> ../age.go\n"
	vendored    = fromLibrary + "depend .. v1.1.0; go -C .. mod vendor; go mod tidy; commit; echo // >> ../age.go\n"
)

const lfsVersion = "version https://git-lfs.github.com/spec/v1"

// inLFS commits a service that embeds a pointer of Git LFS. The filter that would download the file fails.
const inLFS = `service 'import _ "embed"\n//go:embed age.bin\nvar Age string'; echo ` + lfsVersion + ` > ../age.bin; commit
echo '*.bin filter=lfs' > ../.git/info/attributes
git config filter.lfs.process false; git config filter.lfs.smudge false; git config filter.lfs.required true
`

// withStub makes the adapter replace example.com/lib, which the service requires, with a module in its own folder.
const withStub = `depend .. v1.1.0; module stub example.com/lib; go mod edit -require example.com/lib@v1.1.0 -replace example.com/lib=./stub
`

// withGenerated adds the module example.com/lib, in a folder that git ignores.
const withGenerated = `module ../lib example.com/lib; age ../lib generated; echo lib > ../.gitignore
`

// asSubmodule commits the adapter to a repository of its own, and that as a submodule to the service's.
const asSubmodule = `
git init -q; commit; (cd ..; git submodule -q add ./own own; commit)
`

// inOneModule dissolves the adapter's module into the service's, and ends there.
const inOneModule = `rm go.mod; cd ..; go mod edit -require $sw@v0.0.0 -replace $sw=../sw
`

// inWorkspace makes the adapter's module require nothing. It gets the service and Stormwatch from a go.work, as in the folder of init.
const inWorkspace = `rm go.mod; module . example.com/shop/own; go work init . .. ../../sw
`

// oldGenproto is a version of genproto that still contains the package splitPackage, which is also a module of its own.
const (
	oldGenproto  = "v0.0.0-20210602131652-f16073e35f0c"
	splitPackage = gobuild.Genproto + "/googleapis/rpc"
)

// serveLibrary sets up a module proxy with the versions 1 and 2 of example.com/lib. The proxy also has example.com/tool and the modules of
// genproto. Both the tool and the newer genproto require version 2 of the library.
func serveLibrary(t *testing.T) {
	files := fstest.MapFS{}
	publish := func(path, version, requirements string, sources map[string]string) {
		goMod := "module " + path + "\ngo 1.21\n" + requirements
		sources["go.mod"] = goMod
		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		for name, text := range sources {
			file, err := w.Create(path + "@" + version + "/" + name)
			require.NoError(t, err)
			fmt.Fprint(file, text)
		}
		require.NoError(t, w.Close())

		base := path + "/@v/" + version
		files[base+".zip"] = &fstest.MapFile{Data: archive.Bytes()}
		files[base+".mod"] = &fstest.MapFile{Data: []byte(goMod)}
		files[base+".info"] = &fstest.MapFile{Data: fmt.Appendf(nil, `{"Version": %q}`, version)}
	}

	for _, version := range []string{"v1.1.0", "v1.2.0"} {
		publish("example.com/lib", version, "", map[string]string{
			"age.go": fmt.Sprintf("package lib\nconst Age = %q\n", version), version + "/only.go": "package only\n",
		})
	}
	const needsNewerLibrary = "require example.com/lib v1.2.0\n"
	publish("example.com/tool", "v1.0.0", needsNewerLibrary, map[string]string{"tool.go": "package tool\n"})
	publish(gobuild.Genproto, oldGenproto, "", map[string]string{"googleapis/rpc/rpc.go": "package rpc\n"})
	publish(gobuild.Genproto, gobuild.SplitGenproto, needsNewerLibrary, map[string]string{})
	publish(splitPackage, "v0.1.0", "", map[string]string{"rpc.go": "package rpc\n"})

	proxy := t.TempDir()
	require.NoError(t, os.CopyFS(proxy, files))
	for name, value := range map[string]string{
		"GOPROXY": "file://" + proxy, "GOSUMDB": "off", "GOMODCACHE": t.TempDir(), "GOFLAGS": "-modcacherw -buildvcs=false", "GOWORK": "",
	} {
		t.Setenv(name, value)
	}
}

func shell(t *testing.T, dir, script string) string {
	t.Helper()
	const gitForTests = `git() { command git -c user.name=test -c user.email=test@example.com -c protocol.file.allow=always "$@"; }` + "\n"
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", gitForTests+script)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return strings.TrimSpace(string(out))
}

func TestCheckoutBuildsOnlyOldCodeOrSaysSo(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	serveLibrary(t)

	for name, c := range map[string]struct {
		script       string
		prints, note string // an empty prints: today old
		err, gowork  string
		flags        []string
	}{
		"a nested module":   {script: change},
		"no change":         {script: "commit", note: "did not reach the build"},
		"no adapter":        {script: `commit ':/!own'; service 'const Age = "new"'`, note: "today's: own/go.mod, own/mine/main.go"},
		"no main package":   {script: `commit ':/!own/mine'; service 'const Age = "new"'`, note: "today's: own/mine/main.go"},
		"no service":        {script: `git commit -q --allow-empty -m empty`, err: "does not compile"},
		"a changed API":     {script: `service 'const Era = 1'; commit ':/!own'; service 'const Age = "new"'`, err: "undefined: shop.Age"},
		"a private go.work": {script: change + "(cd ..; go work init . own)", note: "today's: go.work"},
		"export-ignore":     {script: "echo 'age.go export-ignore' > ../.gitattributes" + change},
		"a linked worktree": {script: "commit; git worktree add -q ../../tree; cd ../../tree/own; service 'const Age = \"new\"'"},
		"an absolute path":  {script: `ln -s shop ../../link; go mod edit -replace example.com/shop=$(cd ../..; pwd)/link` + change},
		"vendor":            {script: `commit; service 'const Age = "new"'; go mod vendor`, note: "does not use the folder vendor"},
		"a workspace": {
			script: "go mod edit -dropreplace example.com/shop -droprequire example.com/shop; (cd ..; go work init . own)" + change,
		},
		"an ignored file": {
			script: "echo age.go > ../.gitignore; echo 'package shop' > ../doc.go" + change, prints: "today new", note: "today's: age.go",
		},
		"an embedded file": {
			script: `service 'import _ "embed"\n//go:embed age\nvar Age string'; printf old > ../age; commit; printf new > ../age`,
		},
		"a build tag": {
			script: `printf '//go:build mine\npackage shop\nconst Age = "old"' > ../age.go` + change, flags: []string{"-tags=mine"},
		},
		"a newer Stormwatch": {
			script: "cp -R ../../sw ../copy; age ../copy/harness yesterday; go mod edit -replace $sw=../copy" + change +
				"age ../copy/harness today",
		},
		"a sibling module": {
			script: "module ../../lib example.com/lib; age ../../lib outside\n" + fromLibrary +
				"go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=../../lib; commit; echo // >> ../age.go",
			prints: "today outside", note: "outside the repository, so the old build has today's: example.com/lib",
		},
		"a submodule": {
			script: "module ../../lib example.com/lib; age ../../lib old; (cd ../../lib; git init -q; commit)\n" + fromLibrary +
				"(cd ..; git submodule -q add $(cd ..; pwd)/lib lib); go mod edit -require example.com/lib@v0.0.0 " +
				"-replace example.com/lib=../lib; commit; age ../lib new; (cd ../lib; commit)",
		},
		"a changed dependency": {
			script: fromLibrary + "depend .. v1.1.0; go mod tidy; commit; depend .. v1.2.0; go mod tidy",
			prints: "today v1.1.0",
		},
		"a changed dependency and no adapter": {
			script: fromLibrary + "depend .. v1.1.0; commit ':/!own'; depend .. v1.2.0; go mod tidy",
			prints: "today v1.1.0", note: "own/go.mod",
		},
		"an adapter that needs a newer dependency": {
			script: fromLibrary + "depend .. v1.1.0; commit ':/!own'; depend . v1.2.0\n" +
				`printf 'package main\nimport _ "example.com/lib/v1.2.0"' > mine/more.go; go mod tidy`,
			prints: "today v1.2.0", note: "today's: own/go.mod",
		},
		"a new dependency": {script: "commit;" + fromLibrary + "depend .. v1.1.0; go mod tidy"},
		"a raised dependency": {
			script: fromLibrary + "depend .. v1.1.0; go mod tidy; commit; depend ../../sw v1.2.0; go mod tidy",
			prints: "today v1.2.0", note: "example.com/lib v1.2.0 instead of v1.1.0",
		},
		"a dependency that only a dependency of Stormwatch raises": {
			script: fromLibrary + "depend .. v1.1.0; go -C ../../sw mod edit -require example.com/tool@v1.0.0\n" +
				inWorkspace + "go list -deps ./mine; commit; echo // >> ../age.go",
			prints: "today v1.2.0",
		},
		"a genproto that makes an import ambiguous": {
			script: "go -C .. mod edit -require " + gobuild.Genproto + "@" + oldGenproto + change +
				"go -C .. mod edit -droprequire " + gobuild.Genproto + "; go -C ../../sw mod edit -require " + splitPackage + "@v0.1.0\n" +
				`printf 'package harness\nimport _ "` + splitPackage + `"' > ../../sw/harness/rpc.go; go mod tidy`,
		},
		"a godebug line in go.work": {
			script: `service 'import "fmt"\nvar Age string\nfunc init() { defer func() { Age = fmt.Sprint(recover()) }(); panic(nil) }'
				` + inWorkspace + "go work edit -godebug panicnil=1" + change,
			prints: "today <nil>",
		},
		"a relative link": {script: "mkdir ../real; mv ../age.go ../real; ln -s real/age.go .." + change},
		"an absolute link": {
			script: "mkdir ../real; mv ../age.go ../real; ln -s $(cd ..; pwd)/real/age.go .." + change, err: "today's real/age.go",
		},
		"a replacement that only the service has": {
			script: fromLibrary + "module ../lib example.com/lib; depend .. v1.1.0; go -C .. mod edit -replace example.com/lib=./lib\n" +
				"go mod tidy; commit; echo // >> ../age.go",
			prints: "today v1.1.0", note: "any change to these: example.com/lib v1.1.0 instead of ../lib",
		},
		"a downgrade that the adapter undoes": {
			script: fromLibrary + "depend .. v1.2.0; go mod tidy; commit; depend .. v1.1.0",
			prints: "today v1.2.0", note: "any change to these: example.com/lib v1.2.0 instead of v1.1.0",
		},
		"an upgrade that the adapter already had": {
			script: fromLibrary + "depend .. v1.1.0; depend . v1.2.0; commit; depend .. v1.2.0; echo // >> ../age.go",
			prints: "today v1.2.0", note: "may look old: example.com/lib v1.2.0 instead of v1.1.0",
		},
		"an upgrade that the change has not touched": {
			script: fromLibrary + "depend .. v1.1.0; depend . v1.2.0; commit; echo // >> ../age.go", prints: "today v1.2.0",
		},
		"a fork that only the service has": {
			script: usesLibrary + "go -C .. mod edit -replace example.com/lib=example.com/fork@v1.0.0",
			prints: "today v1.1.0", note: "example.com/lib v1.1.0 instead of example.com/fork v1.0.0",
		},
		"a replacement of another version": {
			script: usesLibrary + "go -C .. mod edit -replace example.com/lib@v1.0.0=example.com/fork@v1.0.0", prints: "today v1.1.0",
		},
		"a module that only the service's go.work uses": {
			script: usesLibrary + "module ../lib example.com/lib; (cd ..; go work init . lib)", gowork: "off",
			prints: "today v1.1.0", note: "example.com/lib v1.1.0 instead of ../lib",
		},
		"a workspace with a link to Stormwatch that git ignores": {
			script: "rm go.mod; module . example.com/shop/own; ln -s ../../sw .clone; echo .clone > .gitignore\n" +
				"go work init . .. ./.clone" + change,
		},
		"an edit in the service's vendor": {
			script: vendored + "echo // >> ../vendor/example.com/lib/age.go", prints: "today v1.1.0", note: "neither build uses: vendor",
		},
		"a new file in vendor, with a workspace in the adapter's folder": {
			script: vendored + "go work init . ..; touch ../vendor/example.com/lib/more.go", prints: "today v1.1.0", note: "uses: vendor",
		},
		"a vendor that is untouched, and one that is not Go's": {
			script: vendored + "touch ../vendor/modules.txt; mkdir -p ../web/vendor; touch ../web/vendor/a.js", prints: "today v1.1.0",
		},
		"a new adapter with a stub": {
			script: fromLibrary + withStub + `printf 'package lib\nconst Age = "stub"' > stub/age.go; commit ':/!own'`,
			prints: "today stub", note: "own/stub/age.go, own/stub/go.mod",
		},
		"a new adapter with an unused stub": {script: withStub + "commit ':/!own'", note: "own/stub/go.mod"},
		"a generated module": {
			script: fromLibrary + withGenerated + "go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=../lib; commit",
			prints: "today generated", note: "today's: lib/age.go, lib/go.mod",
		},
		"an unused generated module": {
			script: withGenerated + "go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=../lib" + change,
			note:   "today's: lib/go.mod",
		},
		"a generated module in a workspace": {
			script: fromLibrary + withGenerated + "(cd ..; go work init . own lib); commit",
			prints: "today generated", note: "today's: lib/age.go, lib/go.mod",
		},
		"an adapter in a submodule": {script: asSubmodule, err: "in a git submodule"},
		"an adapter of two packages in a submodule": {
			script: `age more any; printf 'package main\nimport _ "example.com/shop/own/more"' > mine/more.go` + asSubmodule,
			err:    "in a git submodule",
		},
		"a service and its adapter in a submodule": {
			script: "module ../../lib example.com/lib; age ../../lib outside\n" + fromLibrary +
				"go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=../../lib" +
				`; commit; echo // >> ../age.go; (cd ../..; git init -q; git submodule -q add ./shop shop)`,
			prints: "today outside", note: "outside the repository",
		},
		"a main package that uses an outside folder": {
			script: "mv ../.git .; commit; echo // >> mine/main.go", note: "so the old build has today's: example.com/shop",
		},
		"a file in LFS":         {script: inLFS + "printf new > ../age.bin", prints: "today new", note: "today's is missing: age.bin"},
		"a deleted file in LFS": {script: inLFS + `rm ../age.bin; service 'const Age = "new"'`, prints: "today " + lfsVersion, note: "LFS"},
		"a moved adapter":       {script: `commit; git mv ../own ../gate; cd ../gate; service 'const Age = "new"'`, note: "gate/go.mod"},
		"a moved module": {
			script: inOneModule + "mv .git ..; cd ..; commit ':/!sw'; git mv shop store; cd store",
			err:    "example.com/shop was renamed or moved",
		},
		"a renamed module": {
			script: "go mod edit -module example.com/gate; commit; go mod edit -module example.com/shop/own",
			err:    "example.com/shop/own was renamed",
		},
		"a base that does not compile": {
			script: `service 'import "example.com/shop/gone"'` + change, err: "the old code does not compile",
		},
		"another checkout": {
			script: "cp -R ../../shop ../../other; go mod edit -replace example.com/shop=../../other" + change, err: "another checkout",
		},
	} {
		t.Run(name, func(t *testing.T) {
			top := t.TempDir()
			lines := strings.Split(shell(t, top, layout+c.script+"\npwd"), "\n")
			t.Chdir(lines[len(lines)-1])
			t.Setenv("GOWORK", c.gowork)
			const allFiles = "find . -type f -exec cksum {} + | sort"
			before := shell(t, top, allFiles)

			got, notes, err := runOldCode(t, c.flags)
			require.Equal(t, before, shell(t, top, allFiles), "the user's files have changed")
			if c.err != "" {
				require.ErrorContains(t, err, c.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, cmp.Or(c.prints, "today old"), got)
			require.Contains(t, strings.Join(notes, "\n"), c.note)
			require.Equal(t, c.note == "", len(notes) == 0, notes)
		})
	}
}

// runOldCode builds the adapter as of HEAD, and returns what it prints.
func runOldCode(t *testing.T, flags []string) (output string, notes []string, err error) {
	return runOldProgram(t, Program{Main: "example.com/shop/own/mine", Flags: flags})
}

func runOldProgram(t *testing.T, program Program) (output string, notes []string, err error) {
	commit, err := Resolve(t.Context(), "HEAD")
	require.NoError(t, err)
	goCmd, notes, err := program.Checkout(t.Context(), commit, t.TempDir())
	if err != nil {
		return "", notes, err
	}

	built := filepath.Join(t.TempDir(), "old")
	args := slices.Concat([]string{"build", "-mod=readonly", "-o", built}, program.Flags, []string{program.Main})
	if _, err := goCmd.Run(t.Context(), args...); err != nil {
		return "", notes, err
	}
	return shell(t, "", built), notes, nil
}

// The change removes one file of the adapter, and edits its subpackage and an embedded file. It also edits the service, and a module that
// is nested in the adapter's folder. Those two must stay old.
func TestTodaysAdapterReplacesOnlyTheAdapter(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	serveLibrary(t)
	top := t.TempDir()
	shell(t, top, layout+`module mine/lib example.com/lib; age mine/lib old; age mine/part old; printf old > mine/text
		go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=./mine/lib
		printf 'package main\nfunc init() { print("removed ") }' > mine/removed.go
		printf 'package main\nimport (_ "embed"; "example.com/lib"; "example.com/shop/own/mine/part")\n//go:embed text\nvar text string
			func init() { print(text, " ", part.Age, " ", lib.Age, " ") }' > mine/more.go`+change+
		"rm mine/removed.go; age mine/lib new; age mine/part new; printf new > mine/text")
	t.Chdir(filepath.Join(top, "shop", "own"))

	got, notes, err := runOldProgram(t, Program{Main: "example.com/shop/own/mine", UsesTodaysAdapter: true})
	require.NoError(t, err)
	require.Equal(t, "new new old today old", got)
	const files = "own/mine/main.go, own/mine/more.go, own/mine/part/age.go, own/mine/text"
	require.Equal(t, []string{"the old build has today's version of these files: " + files}, notes)
}

func TestTodaysAdapterNeverReplacesAWholeModule(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	serveLibrary(t)
	top := t.TempDir()
	shell(t, top, layout+`age part old; cp mine/main.go .
		printf 'package main\nimport _ "example.com/shop/own/part"' > more.go`+change+"age part new")
	t.Chdir(filepath.Join(top, "shop", "own"))

	_, _, err := runOldProgram(t, Program{Main: "example.com/shop/own", UsesTodaysAdapter: true})
	require.ErrorContains(t, err, "at the root of its module")
}

// The checksum database is an empty folder, so every lookup fails.
func TestOldBuildNeedsNoChecksumDatabase(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	serveLibrary(t)
	top := t.TempDir()
	shell(t, top, layout+`printf 'package harness\nimport _ "example.com/tool"' > ../../sw/harness/tool.go
		go -C ../../sw get example.com/tool@v1.0.0
		`+inWorkspace+change)
	t.Chdir(filepath.Join(top, "shop", "own"))
	t.Setenv("GOSUMDB", "sum.golang.org file://"+t.TempDir())

	got, _, err := runOldCode(t, nil)
	require.NoError(t, err)
	require.Equal(t, "today old", got)
}

func TestPartialCloneIsFetchedOnce(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	serveLibrary(t)
	top := t.TempDir()
	shell(t, top, layout+`mkdir ../docs; for page in a b c; do echo $page > ../docs/$page; done; commit
		git config uploadpack.allowFilter true
		git clone -q --filter=blob:none --sparse "file://$(cd ..; pwd)" ../../clone; git -C ../../clone sparse-checkout set own`)
	t.Chdir(filepath.Join(top, "clone", "own"))
	t.Setenv("GIT_TRACE", filepath.Join(top, "trace"))

	got, _, err := runOldCode(t, nil)
	require.NoError(t, err)
	require.Equal(t, "today old", got)
	require.Equal(t, "1", shell(t, top, "grep -c 'built-in: git fetch' trace"))
}

func TestResolveSaysWhatToDo(t *testing.T) {
	testutil.NeedTool(t, "git")
	top := t.TempDir()
	first := shell(t, top, `git init -q full; cd full; git commit -q --allow-empty -m first; git tag -am tag v1; git rev-parse HEAD
		git commit -q --allow-empty -m second; git clone -q --depth 1 --no-tags "file://$PWD" ../shallow`)

	t.Chdir(filepath.Join(top, "full"))
	for _, name := range []string{"HEAD^", "v1", ":/first", first[:12]} {
		commit, err := Resolve(t.Context(), name)
		require.NoError(t, err, name)
		require.Equal(t, first, commit, name)
	}
	for name, want := range map[string]string{"--all": "dash", "v2": "no such commit", "^HEAD": "no such", "HEAD^{tree}": "no such"} {
		_, err := Resolve(t.Context(), name)
		require.ErrorContains(t, err, want, name)
	}

	t.Chdir(filepath.Join(top, "shallow"))
	_, err := Resolve(t.Context(), "HEAD^")
	require.ErrorContains(t, err, "git fetch --unshallow")

	t.Setenv("PATH", t.TempDir())
	_, err = Resolve(t.Context(), "HEAD")
	require.ErrorContains(t, err, "install it")
}
