package repotest

import (
	"debug/buildinfo"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// gateway is a temporary git repository with the example service of [managerGuide]. Its first commit has the service, but not the adapter,
// which connects the service to Stormwatch and is in the folder "own".
type gateway struct {
	*testing.T
	top   string
	dir   string            // where scripts run
	files map[string]string // the files that the documents show, and the scripts in deploy, by name
	env   []string
}

const commitAll = "git add -A :/ && git -c user.name=test -c user.email=test@example.com commit -qm change"

// newGateway creates the repository of the example service. It applies edit to the service's source before the first commit.
func newGateway(t *testing.T, edit *strings.Replacer) *gateway {
	testutil.NeedTool(t, "git")
	g := &gateway{T: t, top: t.TempDir(), files: map[string]string{}}
	g.dir = filepath.Join(g.top, "gateway", "own")
	for _, page := range []string{managerGuide, "docs/gate.md"} {
		for _, b := range blocks(t, page) {
			g.files[b.file()] = b.text
		}
		if page == managerGuide {
			g.files[exampleFile] = g.files[guideProgram]
		}
	}
	for _, script := range []string{"against.sh", "old-build.sh", "replay-build.sh"} {
		g.files[script] = readRepoFile(t, "deploy/"+script)
	}
	writeFiles(t, g.top, map[string]string{
		"gateway/go.mod":         "module example.com/gateway\ngo 1.23.0\nrequire go.etcd.io/etcd/client/v3 v3.5.21\n",
		"gateway/own/.gitignore": "night*\n",
	})
	g.editService(edit)
	g.run(0, "git init -q .. && "+commitAll)

	_, requirements, _ := strings.Cut(readRepoFile(t, "go.mod"), "\n")
	const goMod = "module example.com/gateway/own\n%s\nrequire %s v0.0.0\nreplace %[2]s => %q\n" +
		"require example.com/gateway v0.0.0\nreplace example.com/gateway => ..\n"
	writeFiles(t, g.dir, map[string]string{
		"go.mod":       fmt.Sprintf(goMod, requirements, strings.TrimSuffix(module, "/"), root),
		"go.sum":       readRepoFile(t, "go.sum"),
		exampleFile:    g.files[exampleFile],
		"old-build.sh": strings.Replace(g.files["old-build.sh"], "go run . ", exampleCommand, 1),
	})
	return g
}

// editService applies the replacements in edit to the service's source file.
func (g *gateway) editService(edit *strings.Replacer) {
	g.files[serviceFile] = edit.Replace(g.files[serviceFile])
	writeFiles(g.T, g.top, map[string]string{serviceFile: g.files[serviceFile]})
}

// run runs a script in the folder of the adapter, requires its exit status, and returns its output.
func (g *gateway) run(want int, script string) string {
	g.Helper()
	output, code := execute(g.T, g.dir, g.env, "sh", "-ec", script)
	require.Equal(g, want, code, output)
	return output
}

// trafficAdapter is the source of an adapter that runs the example service's cache, but never reads the cache. It therefore has a different
// workload from the adapter in [managerGuide].
const trafficAdapter = `package main

import (
	"context"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/gateway/internal/cache"
	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/scenarios"
)

func run(ctx context.Context, client *clientv3.Client) error {
	defer func() { <-ctx.Done() }()
	return cache.Follow(ctx, client, "/services/", &sync.Map{}, func(error) {})
}

func main() {
	mine := harness.NewClient("mine", run, harness.Keys(nil))
	cli.Main(cli.Catalogue{Candidates: []harness.Candidate{mine}, Scenarios: scenarios.All()})
}
`

func TestGateBuildsTheBaselineWithAChangedAdapter(t *testing.T) {
	testutil.Long(t)
	g := newGateway(t, strings.NewReplacer())
	g.env = []string{"STORMWATCH_PLAIN=1", "GITHUB_ACTIONS="}
	const gate = "go build -o ../../mine ./mine && ../../mine run --against HEAD hung-leader-disk 2>&1"
	writeFiles(t, g.dir, map[string]string{exampleFile: trafficAdapter})
	g.run(0, commitAll)

	writeFiles(t, g.dir, map[string]string{exampleFile: g.files[exampleFile]})
	output := g.run(0, gate)
	require.Regexp(t, `note: the commit's adapter lacks the workload \S+, so the old build has today's adapter`, output)
	require.Contains(t, output, "0 new problems, 1 old")

	// The manager gets another name, and the adapter calls a function that the old service lacks.
	rename := strings.NewReplacer("Follow(", "Track(", `"mine"`, `"gateway"`)
	g.editService(rename)
	writeFiles(t, g.dir, map[string]string{exampleFile: rename.Replace(g.files[exampleFile])})
	output = g.run(2, gate)
	require.Contains(t, output, "lacks the manager gateway, and today's adapter cannot take its place")
	require.Contains(t, output, "undefined: cache.Track")
}

func TestAddedCandidateHidesNoRegressionOfAnother(t *testing.T) {
	testutil.Long(t)
	g := newGateway(t, strings.NewReplacer())
	g.env = []string{"STORMWATCH_PLAIN=1", "GITHUB_ACTIONS="}
	const list = "cli.Main(cli.Catalogue{Candidates: []harness.Candidate{mine"
	adapter := strings.Replace(trafficAdapter, "Keys(nil)", `Keys(map[string]string{"/services/a": "1"})`, 1)
	before := strings.Replace(adapter, list, "mine.Client = harness.RecommendedSettings\n"+list, 1)
	writeFiles(t, g.dir, map[string]string{exampleFile: before})
	g.run(0, commitAll)

	// The change drops the keepalive of mine, and adds a candidate that has the same problem.
	const change = "mine.Client = func(*clientv3.Config) {}\nsecond := mine\nsecond.Name = `second`\n"
	after := strings.Replace(adapter, list, change+list+", second", 1)
	writeFiles(t, g.dir, map[string]string{exampleFile: after})
	output := g.run(1, "go build -o ../../mine ./mine && ../../mine run --against HEAD half-open-connection 2>&1")

	require.Contains(t, output, "[mine] 1 new problem, 0 old")
	require.Contains(t, output, "[second] 0 new problems, 1 old")
}

// The baseline of the service holds a mutex while it sleeps, and enters a busy loop once its watch has ended. One second after the watch
// ends, it reads and watches again. The change under test raises that second to an hour, which the comparison must detect. All these sleeps
// are in the service, and pass in virtual time.
func TestReplayBuildsCompareWhatFollowsAStallAndALoop(t *testing.T) {
	testutil.Nightly(t)
	const stall = `var mu sync.Mutex
	go func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			mu.Lock()
			go func() { mu.Lock(); mu.Unlock() }()
			time.Sleep(time.Millisecond)
			mu.Unlock()
		}
	}()
	go func() {`
	const spin = `defer func() { closed := make(chan error); close(closed); for ctx.Err() == nil { <-closed } }()
		fail = func(error) { go func() { time.Sleep(time.Second); _ = Follow(ctx, client, prefix, values, nil) }() }
		fail(`
	g := newGateway(t, strings.NewReplacer(`"sync"`, `"sync"; "time"`, "go func() {", stall, "fail(errors", spin+"errors"))
	g.run(0, commitAll)

	const gate = "go run ./mine run --against HEAD leader-moved compacted-while-away"
	output := g.run(0, gate)
	require.Contains(t, output, "as a replay build")
	require.Contains(t, output, "old: no crash: busy-loop in cache.Follow")
	require.NotContains(t, output, "doubtful")

	g.editService(strings.NewReplacer("time.Sleep(time.Second); _ = Follow", "time.Sleep(time.Hour); _ = Follow"))
	require.Contains(t, g.run(1, gate), "The old build ran 32 times without it")

	g.run(0, "sh old-build.sh HEAD")
	info, err := buildinfo.ReadFile(filepath.Join(g.dir, "old"))
	require.NoError(t, err)
	require.Contains(t, info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "0"}, "the old build for a Job is static")

	inSubfolder := strings.NewReplacer("go run . ", exampleCommand, "-o stormwatch .", "-o stormwatch ./mine")
	g.run(0, inSubfolder.Replace(g.files["replay-build.sh"]))
	require.Contains(t, g.run(0, "./stormwatch version"), "replay build: a seed gives one timeline")
	g.run(1, "./stormwatch run hung-leader-disk --seed 7 --transcript")
}
