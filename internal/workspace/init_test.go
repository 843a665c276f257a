package workspace

import (
	"go/format"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

const shopGoMod = "module example.com/shop\ngo 1.21\n"

// enterShop writes the files, a small clone of Stormwatch and the module shop, and makes that module the current folder.
func enterShop(t *testing.T, files map[string]string) {
	files["clone/go.mod"] = "module " + stormwatchModule + "\ngo 1.27.0\n"
	files["shop/my lib/go.mod"] = "module example.com/lib\n"
	files["shop/tools/go.mod"] = "module example.com/tools\n"
	t.Chdir(filepath.Join(writeFiles(t, files), "shop"))
	t.Setenv("GOPROXY", "off")
}

func runInit(t *testing.T) (string, error) { return initKind(t, "") }

func initKind(t *testing.T, kind Kind) (string, error) {
	dir, err := os.Getwd()
	require.NoError(t, err)
	top, _, _ := strings.Cut(dir, "/shop")
	var out strings.Builder
	err = Init(t.Context(), dir, filepath.Join(top, "clone"), kind, &out)
	return out.String(), err
}

func mustInit(t *testing.T) string {
	out, err := runInit(t)
	require.NoError(t, err)
	return out
}

func sh(t *testing.T, script string) string {
	out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func TestInitWritesAPortableWorkspace(t *testing.T) {
	enterShop(t, map[string]string{
		"shop/go.mod":  shopGoMod,
		"shop/go.work": "go 1.21\nuse ./tools\nreplace example.com/lib => \"./my lib\"\n",
	})
	require.Contains(t, mustInit(t), "cd stormwatch")

	require.Equal(t, "use .\nuse ..\nuse ../tools\nuse ./.clone\nreplace example.com/lib => \"../my lib\"\n",
		sh(t, `sed -n 's| // stormwatch init$||p' stormwatch/go.work`))
	require.Equal(t, "example.com/shop/stormwatch\nexample.com/shop\nexample.com/tools\n"+stormwatchModule+"\n",
		sh(t, "go -C stormwatch list -m"))
	for _, name := range []string{"main.go", "main_test.go"} {
		written := sh(t, "cat stormwatch/"+name)
		formatted, err := format.Source([]byte(written))
		require.NoError(t, err)
		require.Equal(t, written, string(formatted))
	}
}

func TestSkeletonPointsToExistingPages(t *testing.T) {
	pageRE := regexp.MustCompile(`\.clone/(docs/\S+\.md)`)
	for _, kind := range Kinds() {
		s := skeleton{Kind: Kind(kind)}
		matches := pageRE.FindAllStringSubmatch(s.file("main.go")+s.file("main_test.go"), -1)
		require.NotEmpty(t, matches)
		for _, match := range matches {
			require.FileExists(t, filepath.Join("..", "..", match[1]))
		}
	}
}

func TestSecondInitKeepsWhatTheUserWrote(t *testing.T) {
	enterShop(t, map[string]string{"shop/go.mod": shopGoMod + "replace example.com/a => example.com/fork v1.0.0\n"})
	mustInit(t)
	sh(t, "cd stormwatch; echo mine > main.go; echo '// My note.' >> go.work; go work use ../tools; rm .clone")
	before := sh(t, "cat stormwatch/go.work")
	require.Regexp(t, "^linked .*\n.*up to date\n$", mustInit(t))
	require.Equal(t, before, sh(t, "cat stormwatch/go.work"))

	sh(t, "go mod edit -dropreplace example.com/a -replace example.com/b=example.com/fork@v1.1.0")
	t.Chdir("stormwatch")
	require.Contains(t, mustInit(t),
		"\n  + replace example.com/b => example.com/fork v1.1.0\n  - replace example.com/a => example.com/fork v1.0.0\n")
	work := sh(t, "cat go.work")
	require.Contains(t, work, "// My note.")
	require.Contains(t, work, "../tools")
	require.NotContains(t, work, "example.com/a")
	require.Equal(t, "mine\n", sh(t, "cat main.go"))
}

func TestInitRefusesWithoutWriting(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"refuses a folder without a go.mod":                          {"rm go.mod", "no go.mod in"},
		"refuses a go.mod that names no module":                      {": > go.mod", "names no module"},
		"refuses to overwrite a file named stormwatch":               {"touch stormwatch", "did not create it"},
		"refuses to overwrite a clone in the folder stormwatch":      {"cp -R ../clone stormwatch", "did not create it"},
		"refuses a folder named stormwatch that init did not create": {"mkdir stormwatch", "did not create it"},
		"refuses a module that requires the client of etcd 3.4 or older": {
			"go mod edit -require go.etcd.io/etcd@v3.3.27+incompatible", "etcd 3.4",
		},
		"asks for --clone when the clone of Stormwatch has no go.mod": {"rm ../clone/go.mod", "--clone DIR"},
	} {
		t.Run(name, func(t *testing.T) {
			enterShop(t, map[string]string{"shop/go.mod": shopGoMod})
			before := sh(t, c.script+"; find .")
			_, err := runInit(t)
			require.ErrorContains(t, err, c.want)
			require.Equal(t, before, sh(t, "find ."))
		})
	}
}

func TestGateRefusesAFolderThatHidesChanges(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	for name, c := range map[string]struct{ script, want string }{
		"accepts the folder as init wrote it":                           {"", ""},
		"accepts a module that the user added to the generated go.work": {"go -C stormwatch work use ../tools", ""},
		"accepts a new go.work of the service that git ignores": {
			"echo go.work > .gitignore; go work init . tools", "",
		},
		"accepts an outdated go.work in a module that init did not create": {
			"go work init . tools; echo 'module other' > stormwatch/go.mod", "",
		},
		"refuses a generated go.work that lacks a new module of the service's workspace": {"go work init . tools", "+ use ../tools"},
		"refuses a generated go.work that lacks a new replace directive of the service": {
			"go mod edit -replace example.com/b=./tools", "+ replace example.com/b => ../tools",
		},
		"refuses a generated go.work with a replace directive that the service has dropped": {
			"go mod edit -dropreplace example.com/a", "- replace example.com/a",
		},
		"refuses a replace directive in go.work that overrides one of the service": {
			"echo 'replace example.com/a v1.0.0 => ../tools' >> stormwatch/go.work", "remove yours",
		},
		"refuses a generated go.work that git ignores": {
			"echo go.work >> stormwatch/.gitignore", "git ignores",
		},
		"refuses a main.go that is still the skeleton that init wrote": {
			"mv skeleton stormwatch/main.go", "write the function run",
		},
	} {
		t.Run(name, func(t *testing.T) {
			enterShop(t, map[string]string{"shop/go.mod": shopGoMod + "replace example.com/a => example.com/fork v1.0.0\n"})
			mustInit(t)
			sh(t, "git init -q; mv stormwatch/main.go skeleton\n"+c.script)
			t.Chdir("stormwatch")

			if err := CheckGate(t.Context()); c.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.want)
			}
		})
	}
}

func TestInitDisregardsAWorkspaceAboveTheRepository(t *testing.T) {
	testutil.NeedTool(t, "git")
	enterShop(t, map[string]string{
		"shop/go.mod":  shopGoMod,
		"other/go.mod": "module example.com/other\n",
		"go.work":      "go 1.21\nuse ./shop\nuse ./other\n",
	})
	checkGate := func(t *testing.T) {
		t.Chdir("stormwatch")
		require.NoError(t, CheckGate(t.Context()))
	}

	// There is no git repository yet, so init copies the modules of the outer go.work into the go.work that it generates. Earlier releases
	// did so inside a repository too, and their files must still be accepted.
	mustInit(t)
	sh(t, "git init -q; rm stormwatch/main.go")
	t.Run("CheckGate accepts a generated go.work that lists the modules of the outer workspace", checkGate)

	require.Contains(t, mustInit(t), "- use ../../other")
	t.Run("CheckGate accepts go.work after init has removed the module outside the repository", checkGate)
}

func TestCommentedOutSkeletonCountsAsFilledIn(t *testing.T) {
	enterShop(t, map[string]string{"shop/go.mod": shopGoMod})
	_, err := runInit(t)
	require.NoError(t, err)
	folder := Folder{Dir: "stormwatch"}
	require.True(t, folder.IsSkeleton())

	sh(t, `sed 's|return errors|// &|' stormwatch/main.go > edited && mv edited stormwatch/main.go`)
	require.False(t, folder.IsSkeleton())
}

func TestTestCommandRefusesAnOutdatedWorkspace(t *testing.T) {
	enterShop(t, map[string]string{"shop/go.mod": shopGoMod})
	mustInit(t)
	sh(t, "go mod edit -replace example.com/tools=./tools")

	var out strings.Builder
	_, err := TestCommand{Stdout: &out, Stderr: &out}.Run(t.Context(), []string{"-C", "stormwatch", "./..."})
	require.ErrorContains(t, err, "stormwatch/go.work does not match your service")
}
