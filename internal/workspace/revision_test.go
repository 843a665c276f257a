//go:build unix

package workspace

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

// layout is a script that creates a tiny fake Stormwatch, and beside it the repository of a service. The service's adapter, the program
// that connects it to Stormwatch, is in the nested module "own". The adapter prints the constant Age of Stormwatch and of the service, such
// as "today old", which shows what it was built from. The script ends in the adapter's folder.
const layout = `
module() { mkdir -p $1; printf 'module %s\ngo 1.27.0\n' $2 > $1/go.mod; }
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

// change is a script that commits the service with the Age "old", and then changes the Age to "new" without committing.
const change = `
commit; service 'const Age = "new"'
`

// fromLibrary is a script that makes the service take its constant Age from the module example.com/lib.
const fromLibrary = `service 'import "example.com/lib"\nconst Age = lib.Age'
`

// usesLibrary is a script that commits a service that uses v1.1.0 of example.com/lib, and then adds a comment to the service. vendored does
// the same, but also commits a vendor folder.
const (
	usesLibrary = fromLibrary + "depend .. v1.1.0; go mod tidy; commit; echo // >> ../age.go\n"
	vendored    = fromLibrary + "depend .. v1.1.0; go -C .. mod vendor; go mod tidy; commit; echo // >> ../age.go\n"
)

const lfsVersion = "version https://git-lfs.github.com/spec/v1"

// inLFS is a script that commits a service that embeds a Git LFS pointer file. It also sets up the LFS filter to fail, so that the real
// file cannot be downloaded.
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

// asSubmodule is a script that commits the adapter to a repository of its own, and adds that repository to the service's as a git
// submodule.
const asSubmodule = `
git init -q; commit; (cd ..; git submodule -q add ./own own; commit)
`

// inOneModule is a script that merges the adapter's module into the service's module, and ends in the service's folder.
const inOneModule = `rm go.mod; cd ..; go mod edit -require $sw@v0.0.0 -replace $sw=../sw
`

// inWorkspace is a script that removes all requirements from the adapter's module. The module then gets the service and Stormwatch from a
// go.work, as the folder that "stormwatch init" creates does.
const inWorkspace = `rm go.mod; module . example.com/shop/own; go work init . .. ../../sw
`

// oldGenproto is a version of genproto that still contains the package splitPackage, which is also a module of its own.
const (
	oldGenproto  = "v0.0.0-20210602131652-f16073e35f0c"
	splitPackage = gobuild.Genproto + "/googleapis/rpc"
)

// serveLibrary sets up a local module proxy with v1.1.0 and v1.2.0 of example.com/lib. The proxy also has example.com/tool and the modules
// of genproto. Both the tool and the newer genproto require v1.2.0 of the library.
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

func runShell(t *testing.T, dir, script string) string {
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
		prints, note string // what the baseline must print (by default "today old"), and a part of the expected notes
		err, gowork  string
		flags        []string
	}{
		"builds the old service for an adapter in a nested module": {script: change},
		"notes that no change reached the build when nothing differs from the commit": {
			script: "commit", note: "did not reach the build",
		},
		"uses the current adapter and notes it when the commit has no adapter": {
			script: `commit ':/!own'; service 'const Age = "new"'`, note: "today's: own/go.mod, own/mine/main.go",
		},
		"uses the current main package and notes it when the commit has only the adapter's go.mod": {
			script: `commit ':/!own/mine'; service 'const Age = "new"'`, note: "today's: own/mine/main.go",
		},
		"fails when the commit does not contain the service": {
			script: `git commit -q --allow-empty -m empty`, err: "does not compile",
		},
		"fails when the current adapter uses a name that the old service lacks": {
			script: `service 'const Era = 1'; commit ':/!own'; service 'const Age = "new"'`, err: "undefined: shop.Age",
		},
		"uses an uncommitted go.work and notes it": {
			script: change + "(cd ..; go work init . own)", note: "today's: go.work",
		},
		"builds an old file that .gitattributes marks as export-ignore": {
			script: "echo 'age.go export-ignore' > ../.gitattributes" + change,
		},
		"builds the old service from a linked git worktree": {
			script: "commit; git worktree add -q ../../tree; cd ../../tree/own; service 'const Age = \"new\"'",
		},
		"builds the old service when a replace directive names it by an absolute path": {
			script: `ln -s shop ../../link; go mod edit -replace example.com/shop=$(cd ../..; pwd)/link` + change,
		},
		"notes that the old build does not use the adapter's vendor folder": {
			script: `commit; service 'const Age = "new"'; go mod vendor`, note: "does not use the folder vendor",
		},
		"builds the old service when a committed go.work links it to the adapter": {
			script: "go mod edit -dropreplace example.com/shop -droprequire example.com/shop; (cd ..; go work init . own)" + change,
		},
		"uses the current version of a source file that git ignores and notes it": {
			script: "echo age.go > ../.gitignore; echo 'package shop' > ../doc.go" + change, prints: "today new", note: "today's: age.go",
		},
		"embeds the old version of a changed file": {
			script: `service 'import _ "embed"\n//go:embed age\nvar Age string'; printf old > ../age; commit; printf new > ../age`,
		},
		"builds old code that needs a build tag from the flags": {
			script: `printf '//go:build mine\npackage shop\nconst Age = "old"' > ../age.go` + change, flags: []string{"-tags=mine"},
		},
		"uses the current Stormwatch although the commit contains an older copy": {
			script: "cp -R ../../sw ../copy; age ../copy/harness yesterday; go mod edit -replace $sw=../copy" + change +
				"age ../copy/harness today",
		},
		"uses the current version of a module outside the repository and notes it": {
			script: "module ../../lib example.com/lib; age ../../lib outside\n" + fromLibrary +
				"go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=../../lib; commit; echo // >> ../age.go",
			prints: "today outside", note: "outside the repository, so the old build has today's: example.com/lib",
		},
		"builds the old version of a library in a git submodule": {
			script: "module ../../lib example.com/lib; age ../../lib old; (cd ../../lib; git init -q; commit)\n" + fromLibrary +
				"(cd ..; git submodule -q add $(cd ..; pwd)/lib lib); go mod edit -require example.com/lib@v0.0.0 " +
				"-replace example.com/lib=../lib; commit; age ../lib new; (cd ../lib; commit)",
		},
		"uses the old version of a dependency that the change upgrades": {
			script: fromLibrary + "depend .. v1.1.0; go mod tidy; commit; depend .. v1.2.0; go mod tidy",
			prints: "today v1.1.0",
		},
		"uses the old version of an upgraded dependency when the commit has no adapter": {
			script: fromLibrary + "depend .. v1.1.0; commit ':/!own'; depend .. v1.2.0; go mod tidy",
			prints: "today v1.1.0", note: "own/go.mod",
		},
		"uses the newer version of a dependency that an uncommitted adapter needs": {
			script: fromLibrary + "depend .. v1.1.0; commit ':/!own'; depend . v1.2.0\n" +
				`printf 'package main\nimport _ "example.com/lib/v1.2.0"' > mine/more.go; go mod tidy`,
			prints: "today v1.2.0", note: "today's: own/go.mod",
		},
		"builds the old service without a dependency that the change adds": {
			script: "commit;" + fromLibrary + "depend .. v1.1.0; go mod tidy",
		},
		"notes a dependency that the current Stormwatch raises to a newer version": {
			script: fromLibrary + "depend .. v1.1.0; go mod tidy; commit; depend ../../sw v1.2.0; go mod tidy",
			prints: "today v1.2.0", note: "example.com/lib v1.2.0 instead of v1.1.0",
		},
		"gives no note when only a dependency of Stormwatch raises a library's version": {
			script: fromLibrary + "depend .. v1.1.0; go -C ../../sw mod edit -require example.com/tool@v1.0.0\n" +
				inWorkspace + "go list -deps ./mine; commit; echo // >> ../age.go",
			prints: "today v1.2.0",
		},
		"builds an old service whose version of genproto would make an import ambiguous": {
			script: "go -C .. mod edit -require " + gobuild.Genproto + "@" + oldGenproto + change +
				"go -C .. mod edit -droprequire " + gobuild.Genproto + "; go -C ../../sw mod edit -require " + splitPackage + "@v0.1.0\n" +
				`printf 'package harness\nimport _ "` + splitPackage + `"' > ../../sw/harness/rpc.go; go mod tidy`,
		},
		"applies a godebug line in go.work to the old build": {
			script: `service 'import "fmt"\nvar Age string\nfunc init() { defer func() { Age = fmt.Sprint(recover()) }(); panic(nil) }'
				` + inWorkspace + "go work edit -godebug panicnil=1" + change,
			prints: "today <nil>",
		},
		"builds the old version of a file behind a relative symbolic link": {
			script: "mkdir ../real; mv ../age.go ../real; ln -s real/age.go .." + change,
		},
		"fails when an absolute symbolic link leads to the current version of a file": {
			script: "mkdir ../real; mv ../age.go ../real; ln -s $(cd ..; pwd)/real/age.go .." + change, err: "today's real/age.go",
		},
		"notes a local replace directive of the service that the adapter's module lacks": {
			script: fromLibrary + "module ../lib example.com/lib; depend .. v1.1.0; go -C .. mod edit -replace example.com/lib=./lib\n" +
				"go mod tidy; commit; echo // >> ../age.go",
			prints: "today v1.1.0", note: "any change to these: example.com/lib v1.1.0 instead of ../lib",
		},
		"notes a downgraded dependency that the adapter's module keeps at the newer version": {
			script: fromLibrary + "depend .. v1.2.0; go mod tidy; commit; depend .. v1.1.0",
			prints: "today v1.2.0", note: "any change to these: example.com/lib v1.2.0 instead of v1.1.0",
		},
		"notes an upgrade of a dependency that the old adapter already required": {
			script: fromLibrary + "depend .. v1.1.0; depend . v1.2.0; commit; depend .. v1.2.0; echo // >> ../age.go",
			prints: "today v1.2.0", note: "may look old: example.com/lib v1.2.0 instead of v1.1.0",
		},
		"gives no note when the adapter needs a newer dependency both before and after the change": {
			script: fromLibrary + "depend .. v1.1.0; depend . v1.2.0; commit; echo // >> ../age.go", prints: "today v1.2.0",
		},
		"notes a fork of a dependency that the service uses and the adapter's module does not": {
			script: usesLibrary + "go -C .. mod edit -replace example.com/lib=example.com/fork@v1.0.0",
			prints: "today v1.1.0", note: "example.com/lib v1.1.0 instead of example.com/fork v1.0.0",
		},
		"gives no note for a replace directive that applies to an unused version": {
			script: usesLibrary + "go -C .. mod edit -replace example.com/lib@v1.0.0=example.com/fork@v1.0.0", prints: "today v1.1.0",
		},
		"notes a local module that only the service's go.work uses": {
			script: usesLibrary + "module ../lib example.com/lib; (cd ..; go work init . lib)", gowork: "off",
			prints: "today v1.1.0", note: "example.com/lib v1.1.0 instead of ../lib",
		},
		"builds the old service when go.work reaches Stormwatch through a link that git ignores": {
			script: "rm go.mod; module . example.com/shop/own; ln -s ../../sw .clone; echo .clone > .gitignore\n" +
				"go work init . .. ./.clone" + change,
		},
		"notes that neither build uses an edit in the service's vendor folder": {
			script: vendored + "echo // >> ../vendor/example.com/lib/age.go", prints: "today v1.1.0", note: "neither build uses: vendor",
		},
		"notes that neither build uses a new vendored file when the adapter has a go.work": {
			script: vendored + "go work init . ..; touch ../vendor/example.com/lib/more.go", prints: "today v1.1.0", note: "uses: vendor",
		},
		"gives no note for an unchanged vendor folder or for a vendor folder of JavaScript": {
			script: vendored + "touch ../vendor/modules.txt; mkdir -p ../web/vendor; touch ../web/vendor/a.js", prints: "today v1.1.0",
		},
		"uses the stub module of an uncommitted adapter and notes its files": {
			script: fromLibrary + withStub + `printf 'package lib\nconst Age = "stub"' > stub/age.go; commit ':/!own'`,
			prints: "today stub", note: "own/stub/age.go, own/stub/go.mod",
		},
		"notes the go.mod of an uncommitted adapter's stub module that nothing imports": {
			script: withStub + "commit ':/!own'", note: "own/stub/go.mod",
		},
		"uses the current version of a generated module that git ignores and notes it": {
			script: fromLibrary + withGenerated + "go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=../lib; commit",
			prints: "today generated", note: "today's: lib/age.go, lib/go.mod",
		},
		"notes the go.mod of a generated module that git ignores and nothing imports": {
			script: withGenerated + "go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=../lib" + change,
			note:   "today's: lib/go.mod",
		},
		"uses the current version of a git-ignored module in go.work and notes it": {
			script: fromLibrary + withGenerated + "(cd ..; go work init . own lib); commit",
			prints: "today generated", note: "today's: lib/age.go, lib/go.mod",
		},
		"fails when the adapter is in a git submodule of the service": {script: asSubmodule, err: "in a git submodule"},
		"fails when an adapter of two packages is in a git submodule of the service": {
			script: `age more any; printf 'package main\nimport _ "example.com/shop/own/more"' > mine/more.go` + asSubmodule,
			err:    "in a git submodule",
		},
		"builds a service that shares a git submodule with its adapter and notes a module outside it": {
			script: "module ../../lib example.com/lib; age ../../lib outside\n" + fromLibrary +
				"go mod edit -require example.com/lib@v0.0.0 -replace example.com/lib=../../lib" +
				`; commit; echo // >> ../age.go; (cd ../..; git init -q; git submodule -q add ./shop shop)`,
			prints: "today outside", note: "outside the repository",
		},
		"uses the current service and notes it when the service is outside the adapter's repository": {
			script: "mv ../.git .; commit; echo // >> mine/main.go", note: "so the old build has today's: example.com/shop",
		},
		"uses the current version of a file in Git LFS that cannot be downloaded and notes it": {
			script: inLFS + "printf new > ../age.bin", prints: "today new", note: "today's is missing: age.bin",
		},
		"embeds the pointer of a deleted file that Git LFS cannot download and notes it": {
			script: inLFS + `rm ../age.bin; service 'const Age = "new"'`, prints: "today " + lfsVersion, note: "LFS",
		},
		"uses the current adapter and notes it when the adapter's folder was renamed": {
			script: `commit; git mv ../own ../gate; cd ../gate; service 'const Age = "new"'`, note: "gate/go.mod",
		},
		"fails when the folder of the service's module was moved": {
			script: inOneModule + "mv .git ..; cd ..; commit ':/!sw'; git mv shop store; cd store",
			err:    "example.com/shop was renamed or moved",
		},
		"fails when the adapter's module was renamed": {
			script: "go mod edit -module example.com/gate; commit; go mod edit -module example.com/shop/own",
			err:    "example.com/shop/own was renamed",
		},
		"fails when the old code does not compile": {
			script: `service 'import "example.com/shop/gone"'` + change, err: "the old code does not compile",
		},
		"fails when the adapter takes the service from another checkout": {
			script: "cp -R ../../shop ../../other; go mod edit -replace example.com/shop=../../other" + change, err: "another checkout",
		},
	} {
		t.Run(name, func(t *testing.T) {
			top := t.TempDir()
			lines := strings.Split(runShell(t, top, layout+c.script+"\npwd"), "\n")
			t.Chdir(lines[len(lines)-1])
			t.Setenv("GOWORK", c.gowork)
			const allFiles = "find . -type f -exec cksum {} + | sort"
			before := runShell(t, top, allFiles)

			got, notes, err := runOldCode(t, c.flags)
			require.Equal(t, before, runShell(t, top, allFiles), "the user's files have changed")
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
	commit, err := ResolveRevision(t.Context(), "HEAD")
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
	return runShell(t, "", built), notes, nil
}

// The uncommitted change removes one file of the adapter, and edits the adapter's subpackage and an embedded file. The baseline's build
// must have these changes. The change also edits the service, and a module that is nested in the adapter's folder. The baseline's build
// must have the committed versions of those two.
func TestTodaysAdapterReplacesOnlyTheAdapter(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	serveLibrary(t)
	top := t.TempDir()
	runShell(t, top, layout+`module mine/lib example.com/lib; age mine/lib old; age mine/part old; printf old > mine/text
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
	runShell(t, top, layout+`age part old; cp mine/main.go .
		printf 'package main\nimport _ "example.com/shop/own/part"' > more.go`+change+"age part new")
	t.Chdir(filepath.Join(top, "shop", "own"))

	_, _, err := runOldProgram(t, Program{Main: "example.com/shop/own", UsesTodaysAdapter: true})
	require.ErrorContains(t, err, "at the root of its module")
}

// The test points GOSUMDB at an empty folder, so the baseline's build would fail if it looked up any checksum.
func TestOldBuildNeedsNoChecksumDatabase(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	serveLibrary(t)
	top := t.TempDir()
	runShell(t, top, layout+`printf 'package harness\nimport _ "example.com/tool"' > ../../sw/harness/tool.go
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
	runShell(t, top, layout+`mkdir ../docs; for page in a b c; do echo $page > ../docs/$page; done; commit
		git config uploadpack.allowFilter true
		git clone -q --filter=blob:none --sparse "file://$(cd ..; pwd)" ../../clone; git -C ../../clone sparse-checkout set own`)
	t.Chdir(filepath.Join(top, "clone", "own"))
	t.Setenv("GIT_TRACE", filepath.Join(top, "trace"))

	got, _, err := runOldCode(t, nil)
	require.NoError(t, err)
	require.Equal(t, "today old", got)
	require.Equal(t, "1", runShell(t, top, "grep -c 'built-in: git fetch' trace"))
}

func TestResolveSaysWhatToDo(t *testing.T) {
	testutil.NeedTool(t, "git")
	top := t.TempDir()
	first := runShell(t, top, `git init -q full; cd full; git commit -q --allow-empty -m first; git tag -am tag v1; git rev-parse HEAD
		git commit -q --allow-empty -m second; git clone -q --depth 1 --no-tags "file://$PWD" ../shallow`)

	t.Chdir(filepath.Join(top, "full"))
	for _, name := range []string{"HEAD^", "v1", ":/first", first[:12]} {
		commit, err := ResolveRevision(t.Context(), name)
		require.NoError(t, err, name)
		require.Equal(t, first, commit, name)
	}
	for name, want := range map[string]string{"--all": "dash", "v2": "no such commit", "^HEAD": "no such", "HEAD^{tree}": "no such"} {
		_, err := ResolveRevision(t.Context(), name)
		require.ErrorContains(t, err, want, name)
	}

	t.Chdir(filepath.Join(top, "shallow"))
	_, err := ResolveRevision(t.Context(), "HEAD^")
	require.ErrorContains(t, err, "git fetch --unshallow")

	t.Setenv("PATH", t.TempDir())
	_, err = ResolveRevision(t.Context(), "HEAD")
	require.ErrorContains(t, err, "install it")
}
