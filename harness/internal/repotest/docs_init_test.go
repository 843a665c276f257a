package repotest

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/workspace"
)

const quickstart = "docs/quickstart.md"

// initFolderCommand starts the documented commands that run the reader's own program in the folder that "stormwatch init" has created.
const initFolderCommand = "go run . "

// readmeTest is the whole file around the test on the README's first screen.
const readmeTest = `package main

import (
	"testing"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/scenarios"

	"example.com/shop/config"
)

func TestWatch(t *testing.T) {
	keys := harness.Keys(map[string]string{"/config/limit": "17"})
	mine := harness.NewClient("mine", config.Run, keys) // config.Run(ctx, client) is your code
	scenarios.Test(t, mine, scenarios.Options{Scenarios: []string{"leader-killed", "hung-leader-disk"}})
}
`

// The README's test runs against the example service of the quickstart, before any fix.
func TestFirstTestOfReadmeFailsAsShown(t *testing.T) {
	testutil.Long(t)
	readme := blocks(t, "README.md")
	test, failure := readme[0], readme[1]
	require.Contains(t, readmeTest, test.text)

	guide := blocks(t, quickstart)
	watch := guide[slices.IndexFunc(guide, func(b block) bool { return b.language == "go" })]
	service := t.TempDir()
	writeFiles(t, service, map[string]string{"go.mod": "module example.com/shop\n\ngo 1.27\n", watch.file(): watch.text})
	require.NoError(t, workspace.Init(t.Context(), service, root, "", io.Discard))
	s := &shell{dir: filepath.Join(service, "stormwatch")}
	writeFiles(t, s.dir, map[string]string{"watch_test.go": readmeTest})

	code := s.runInInitFolder(t, nil, []string{"test", "-run", "TestWatch"})
	require.Equal(t, 1, code, s.output)
	failure.requirePrinted(t, s.output)
}

func (s *shell) isInInitFolder() bool {
	_, err := os.Readlink(filepath.Join(s.dir, ".clone"))
	return err == nil
}

// runInInitFolder runs go with some arguments in the folder of stormwatch init, and returns the exit status.
//
// The folder's go.work refers to Stormwatch through the link .clone, and Go would compile Stormwatch again for that new path. To save that
// time outside the nightly tier (-all), the command gets a copy of go.work that names this repository directly, whose packages are in the
// build cache.
func (s *shell) runInInitFolder(t *testing.T, environment, args []string) (code int) {
	t.Helper()
	if !testutil.IsNightly() {
		work, err := os.ReadFile(filepath.Join(s.dir, "go.work"))
		require.NoError(t, err)
		require.Contains(t, string(work), "./.clone")
		writeFiles(t, s.dir, map[string]string{"cached.work": strings.ReplaceAll(string(work), "./.clone", `"`+root+`"`)})
		environment = append(environment, "GOWORK="+filepath.Join(s.dir, "cached.work"))
		if args[0] == "test" {
			args = slices.Insert(args, 1, "-vet=off")
		}
	}
	s.output, code = execute(t, s.dir, environment, "go", args...)
	return code
}

func TestFolderOfInitRefusesAnOutdatedWorkspace(t *testing.T) {
	testutil.Long(t)
	service := t.TempDir()
	writeFiles(t, service, map[string]string{
		"go.mod":     "module example.com/shop\ngo 1.26\nreplace example.com/lib => ./old\n",
		"old/go.mod": "module example.com/lib\n",
		"new/go.mod": "module example.com/lib\n",
	})
	require.NoError(t, workspace.Init(t.Context(), service, root, "", io.Discard))
	folder := filepath.Join(service, "stormwatch")
	run := func(script string) (output string, code int) { return execute(t, folder, nil, "sh", "-ec", script) }

	writeFiles(t, folder, map[string]string{"etcd_test.go": `package main
import ("testing"; "github.com/stormwatch/stormwatch/harness/etcdtest"; "github.com/stormwatch/stormwatch/harness/etcdtest/contract")
func TestRun(t *testing.T) { etcdtest.Run(t, func(*testing.T, *etcdtest.Cluster) {}) }
func TestPromises(t *testing.T) { contract.TestRegistration(t, func(contract.Process) (func() error, error) { return nil, nil }) }
`})

	// Build with a copy of go.work that names this repository directly, whose packages are in the build cache.
	work, err := os.ReadFile(filepath.Join(folder, "go.work"))
	require.NoError(t, err)
	writeFiles(t, folder, map[string]string{"cached.work": strings.ReplaceAll(string(work), "./.clone", `"`+root+`"`)})
	output, code := run(`export GOWORK="$PWD/cached.work"; go build -ldflags=-s -o mine .; go test -vet=off -ldflags=-s -c -o mine.test .`)
	require.Zero(t, code, output)

	const refusal = "stormwatch/go.work does not match your service"
	commands := map[string]int{
		"./mine run leader-moved 2>&1": 2, "./mine.test -test.run TestScenarios 2>&1": 1,
		"./mine.test -test.run TestRun 2>&1": 1, "./mine.test -test.run TestPromises -test.short 2>&1": 1,
	}
	for command := range commands {
		output, _ = run(command)
		require.NotContains(t, output, refusal)
	}
	output, code = run("GOWORK=off go -C .. mod edit -replace example.com/lib=./new")
	require.Zero(t, code, output)
	for command, want := range commands {
		output, code = run(command)
		require.Contains(t, output, refusal)
		require.Equal(t, want, code)
	}
}

func TestSkeletonOfEachKindBuildsAndAsksToBeWritten(t *testing.T) {
	testutil.Long(t)
	service := t.TempDir()
	writeFiles(t, service, map[string]string{"go.mod": "module example.com/shop\ngo 1.26\n"})
	folder := filepath.Join(service, "stormwatch")
	for i, kind := range slices.Repeat(workspace.Kinds(), 2) {
		// The second round has the skeletons for a service that configures its client.
		if i == len(workspace.Kinds()) {
			const source = "package shop\nimport etcd \"go.etcd.io/etcd/client/v3\"\nvar _ = etcd.Config{}\n"
			writeFiles(t, service, map[string]string{"a.go": source})
		}
		require.NoError(t, workspace.Init(t.Context(), service, root, workspace.Kind(kind), io.Discard))
		require.True(t, workspace.Folder{Dir: folder}.IsSkeleton(), kind)

		work, err := os.ReadFile(filepath.Join(folder, "go.work"))
		require.NoError(t, err)
		writeFiles(t, folder, map[string]string{"cached.work": strings.ReplaceAll(string(work), "./.clone", `"`+root+`"`)})
		output, code := execute(t, folder, nil, "sh", "-ec", `test -z "$(gofmt -l *.go)"; GOWORK="$PWD/cached.work" go vet .`)
		require.Zero(t, code, "%s: %s", kind, output)
	}
}
