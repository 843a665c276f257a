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

// serveLibrary sets up a module proxy with the versions 1 and 2 of example.com/lib.
func serveLibrary(t *testing.T) {
	const goMod = "module example.com/lib\n"
	files := fstest.MapFS{}
	for _, version := range []string{"v1.1.0", "v1.2.0"} {
		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		for name, text := range map[string]string{
			"go.mod": goMod, "age.go": fmt.Sprintf("package lib\nconst Age = %q\n", version), version + "/only.go": "package only\n",
		} {
			file, err := w.Create("example.com/lib@" + version + "/" + name)
			require.NoError(t, err)
			fmt.Fprint(file, text)
		}
		require.NoError(t, w.Close())

		base := "example.com/lib/@v/" + version
		files[base+".zip"] = &fstest.MapFile{Data: archive.Bytes()}
		files[base+".mod"] = &fstest.MapFile{Data: []byte(goMod)}
		files[base+".info"] = &fstest.MapFile{Data: fmt.Appendf(nil, `{"Version": %q}`, version)}
	}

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
		err          string
		flags        []string
	}{
		"a nested module":   {script: change},
		"no change":         {script: "commit", note: "identical to today's"},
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
			prints: "today v1.2.0", note: "example.com/lib v1.2.0 instead of v1.1.0",
		},
		"a new dependency": {script: "commit;" + fromLibrary + "depend .. v1.1.0; go mod tidy"},
		"a raised dependency": {
			script: fromLibrary + "depend .. v1.1.0; go mod tidy; commit; depend ../../sw v1.2.0; go mod tidy",
			prints: "today v1.2.0", note: "example.com/lib v1.2.0 instead of v1.1.0",
		},
		"a relative link": {script: "mkdir ../real; mv ../age.go ../real; ln -s real/age.go .." + change},
		"an absolute link": {
			script: "mkdir ../real; mv ../age.go ../real; ln -s $(cd ..; pwd)/real/age.go .." + change, err: "today's real/age.go",
		},
		"another checkout": {
			script: "cp -R ../../shop ../../other; go mod edit -replace example.com/shop=../../other" + change, err: "another checkout",
		},
	} {
		t.Run(name, func(t *testing.T) {
			top := t.TempDir()
			lines := strings.Split(shell(t, top, layout+c.script+"\npwd"), "\n")
			t.Chdir(lines[len(lines)-1])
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
	commit, err := Resolve(t.Context(), "HEAD")
	require.NoError(t, err)
	program := Program{Main: "example.com/shop/own/mine", Flags: flags}
	goCmd, notes, err := program.Checkout(t.Context(), commit, t.TempDir())
	if err != nil {
		return "", notes, err
	}

	built := filepath.Join(t.TempDir(), "old")
	args := slices.Concat([]string{"build", "-mod=readonly", "-o", built}, flags, []string{program.Main})
	if _, err := goCmd.Run(t.Context(), args...); err != nil {
		return "", notes, err
	}
	return shell(t, "", built), notes, nil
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
