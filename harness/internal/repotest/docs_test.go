package repotest

import (
	"encoding/json"
	"errors"
	"go/format"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/internal/report/explain"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// root is the path of this repository. The path is absolute because some tests change the working directory.
var root = func() string {
	dir, err := filepath.Abs("../../..")
	if err != nil {
		panic(err)
	}
	return dir
}()

// pages returns the Markdown files that match some patterns, relative to the root.
func pages(patterns ...string) (names []string) {
	for _, pattern := range patterns {
		matches, _ := fs.Glob(os.DirFS(root), pattern) // the patterns are well-formed
		names = append(names, matches...)
	}
	return names
}

const seamsPage = "harness/virtual/SEAMS.md"

// documents lists the pages whose commands and code are tested. It leaves out [fixesPage], whose names belong to other libraries.
var documents = slices.DeleteFunc(
	pages("README.md", "CONTRIBUTING.md", "ARCHITECTURE.md", seamsPage, "docs/*.md", "docs/reference/*.md", "deploy/README.md",
		"harness/report/FORMATS.md", kubernetesGuide, "manager/README.md"),
	func(name string) bool { return name == fixesPage },
)

// executedPages lists the pages whose commands are run even outside the nightly tier (-all). The commands of other pages are then only
// parsed.
var executedPages = []string{
	"README.md", quickstart, "docs/how-it-works.md", managerGuide, "docs/ci.md", idleTimeoutGuide, "docs/any-program.md", contractGuide,
	goTestsGuide, scenarioGuide, "docs/lab.md", failpointsPage,
}

// Every documented command must exit and print as documented. In the nightly tier (-all), the commands run as typed, and the [longRunning]
// ones get Ctrl-C. Otherwise only the commands of [executedPages] run, shortened by [shortenRules], and the rest are only parsed. With
// -short, all commands are only parsed. A command that cannot run here is listed in [testedElsewhere] with the test that covers it.
func TestDocumentedCommandsWork(t *testing.T) {
	if !testing.Short() {
		testutil.Long(t)
	}

	var ran atomic.Int32
	mine := sync.OnceValues(func() (string, error) { return buildExample(t) })
	var installed string
	var path []string
	// The nightly tier builds the real command. The test binary can act as the command, but cannot make a replay build of itself.
	if testutil.IsNightly() && !testing.Short() {
		installed = buildCommand(t, root)
		cache, err := os.UserCacheDir()
		require.NoError(t, err)
		// docs/reference/engines.md expects the reader to have an etcd on the PATH. The page builds etcd 3.5.21 before that, so a
		// link to that build serves as the reader's etcd.
		bin := filepath.Dir(installed)
		require.NoError(t, os.Symlink(filepath.Join(cache, "stormwatch", "etcd", "3.5.21"), filepath.Join(bin, "etcd")))
		path = []string{pathWith(bin)}
	}
	t.Run("documents", func(t *testing.T) {
		for _, name := range documents {
			t.Run(name, func(t *testing.T) {
				s := &shell{document: name, clone: filepath.Join(t.TempDir(), "stormwatch"), buildExample: mine, installed: installed}
				s.exported = append(slices.Clone(path), "STORMWATCH_TIER=") // a reader of the page would not have this variable set
				linkClone(t, s.clone)
				isExecuted := testutil.IsNightly() || slices.Contains(executedPages, name)
				s.parseOnly = testing.Short() || !isExecuted || name == kubernetesGuide
				if s.parseOnly {
					t.Chdir(s.clone)
				} else {
					t.Parallel()
				}
				// The soak's page shows the output of a replay build, which a command makes only in the folder in which it was built.
				if installed != "" && name == "docs/soak.md" {
					s.installed = buildCommand(t, s.clone)
					s.exported = append(s.exported, pathWith(filepath.Dir(s.installed)))
				}
				s.runPage(t)
				ran.Add(1)
			})
		}
	})
	// Unused rules can be detected only if every page has run to its end with the rules applied. That is not the case if -run selected some
	// pages, or if a page has failed.
	if int(ran.Load()) < len(documents) || testutil.IsNightly() || testing.Short() {
		return
	}
	for i, r := range shortenRules {
		_, used := appliedRules.Load(i)
		require.True(t, used, "the rule %q is unused: remove it", r.match)
	}
}

// buildCommand builds stormwatch in a clone, and returns the path of the executable.
func buildCommand(t *testing.T, clone string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "stormwatch")
	output, code := execute(t, clone, nil, "go", "build", "-o", path, "./cmd/stormwatch")
	require.Zero(t, code, output)
	return path
}

// pathWith returns the variable PATH with a folder in front.
func pathWith(dir string) string {
	return "PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH")
}

// Each Go snippet in the documents must appear in a Go file of this repository, which proves that the snippet compiles. A whole Go file
// only has to be formatted, because TestDocumentedCommandsWork compiles and runs it.
func TestDocumentedGoCodeMatchesSource(t *testing.T) {
	all := goSource(t)
	for _, name := range documents {
		for _, b := range blocks(t, name) {
			switch {
			case b.language != "go":
			case b.label == "":
				require.Contains(t, all, unindented(b.text), "%s: no Go file has this", b)
			default:
				formatted, err := format.Source([]byte(b.text))
				require.NoError(t, err, b)
				require.Equal(t, string(formatted), b.text, "%s is not formatted", b)
			}
		}
	}
}

func TestGuideManagerStaysShort(t *testing.T) {
	for _, b := range blocks(t, managerGuide) {
		if b.file() == guideProgram {
			require.Less(t, strings.Count(b.text, "\n"), 60, "the first example must stay short")
			return
		}
	}
	t.Fatalf("%s has no %s", managerGuide, guideProgram)
}

const (
	idleTimeoutGuide = "docs/idle-timeout.md"
	contractGuide    = "docs/contract.md"
	goTestsGuide     = "docs/go-tests.md"
	scenarioGuide    = "docs/scenario.md"
)

// No command lists the promises or the faults of Chaos, so a reader learns their names only from the guides.
func TestGuidesNameAllPromisesAndChaosFaults(t *testing.T) {
	namesInTables := func(page string) []string {
		rows := captures(t, `(?m)^(\|.*)`, readRepoFile(t, page))
		return captures(t, inlineCode.String(), strings.Join(rows, "\n"))
	}
	require.Subset(t, namesInTables(contractGuide), explain.PromiseNames())
	faults := namesInTables(goTestsGuide)
	for _, group := range explain.ChaosGroups {
		for _, f := range group.Faults {
			require.Contains(t, faults, f.Name)
		}
	}
}

// continuedGuides maps a page that has no setup of its own to the guide in whose folder it begins.
var continuedGuides = map[string]string{
	idleTimeoutGuide: quickstart, goTestsGuide: quickstart, scenarioGuide: quickstart, contractGuide: managerGuide,
}

// flagsInHelp returns the flags that the help of any command lists.
func flagsInHelp(t *testing.T) []string {
	t.Helper()
	output := func(args ...string) string {
		var out strings.Builder
		require.Zero(t, cli.Execute(t.Context(), catalogue(), args, &out, &out), args)
		return out.String()
	}
	var help strings.Builder
	for _, command := range captures(t, `(?m)^([a-z]+)\t`, output("__complete", "")) {
		help.WriteString(output(command, "--help"))
	}
	return captures(t, `(?m)^  (?:-\w, )?(--[a-z-]+)`, help.String())
}

// inlineCode matches code within the text of a document.
var inlineCode = regexp.MustCompile("`([^`]+)`")

func TestDocumentedFlagsAndFaultsExist(t *testing.T) {
	flags := append(flagsInHelp(t), "--help", "--version")
	ours := regexp.MustCompile(`^--[a-z]`)
	call := regexp.MustCompile(`^[A-Z][A-Za-z]+\((alpha|beta)[^)]*\)$`)
	actions := map[string]bool{"Apply": true, "Rest": true}
	for _, name := range slices.Concat(explanations(t), []string{fixesPage}, documents) {
		for _, m := range inlineCode.FindAllStringSubmatch(readRepoFile(t, name), -1) {
			if ours.MatchString(m[1]) {
				flag, _, _ := strings.Cut(strings.Fields(m[1])[0], "=")
				require.Contains(t, flags, flag, "%s names a flag that no command has", name)
			}
			if verb, _, _ := strings.Cut(m[1], "("); call.MatchString(m[1]) && !actions[verb] {
				_, err := fault.Parse(m[1])
				require.NoError(t, err, name)
			}
		}
	}
}

// The page managerGuide shows an example program as the file guideProgram, in the folder that "stormwatch init" creates. The tests of other
// pages get a copy of that program as exampleFile, and run it with exampleCommand.
const (
	managerGuide   = "docs/components.md"
	guideProgram   = "main.go"
	exampleFile    = "mine/main.go"
	exampleCommand = "go run ./mine "
)

// The example program of docs/components.md imports a package of the reader's service. The source of that package is in serviceFile.
const (
	serviceFile    = "gateway/internal/cache/cache.go"
	servicePackage = "example.com/gateway/internal/cache"
	// movedFile is the path that the tests give to the service's package, so that it compiles as part of Stormwatch's own module.
	movedFile    = "guidecache/cache.go"
	movedPackage = "github.com/stormwatch/stormwatch/guidecache"
)

// movedExample returns the example program of managerGuide and the package that it imports, rewritten as files of Stormwatch's own
// module. They compile faster there, because the module's packages are in the build cache.
func movedExample(t *testing.T) map[string]string {
	files := map[string]string{}
	for _, b := range blocks(t, managerGuide) {
		switch b.file() {
		case guideProgram:
			files[exampleFile] = strings.Replace(b.text, servicePackage, movedPackage, 1)
		case serviceFile:
			files[movedFile] = b.text
		}
	}
	require.Len(t, files, 2, "%s lacks a file", managerGuide)
	return files
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
}

// exampleOverlay returns the -overlay flag that makes go compile the example program of managerGuide as part of Stormwatch's own module.
func exampleOverlay(t *testing.T, program string) string {
	dir := t.TempDir()
	writeFiles(t, dir, movedExample(t))
	replaced := map[string]string{program: filepath.Join(dir, exampleFile), filepath.Join(root, movedFile): filepath.Join(dir, movedFile)}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	require.NoError(t, err)
	writeFiles(t, dir, map[string]string{"overlay.json": string(overlay)})
	return "-overlay=" + filepath.Join(dir, "overlay.json")
}

// buildExample compiles the program that managerGuide shows.
func buildExample(t *testing.T) (string, error) {
	dir := t.TempDir()
	source := filepath.Join(dir, "main.go")
	binary := filepath.Join(dir, "mine")
	build := exec.CommandContext(t.Context(), "go", "build", exampleOverlay(t, source), "-ldflags=-s", "-o", binary, source)
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return "", errors.New(string(out))
	}
	return binary, nil
}
