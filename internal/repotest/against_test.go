package repotest

import (
	"cmp"
	"debug/buildinfo"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// gateway is the repository of the guide's service. Its first commit has only the service, and the folder own is not committed.
type gateway struct {
	*testing.T
	top   string
	files map[string]string // those of the documents
	env   []string
}

const commitAll = "git add -A :/ && git -c user.name=test -c user.email=test@example.com commit -qm change"

// newGateway makes the repository. edit changes the source of the service.
func newGateway(t *testing.T, edit *strings.Replacer) *gateway {
	testutil.NeedTool(t, "git")
	g := &gateway{T: t, top: t.TempDir(), files: map[string]string{}}
	for _, page := range []string{managerGuide, "docs/nightly.md", "docs/ci.md"} {
		for _, b := range blocks(t, page) {
			g.files[b.file()] = b.text
		}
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
	shortNight := strings.NewReplacer("--seeds today", "--seeds 7-7", "./mine run ", "./mine run leader-moved ")
	writeFiles(t, filepath.Join(g.top, "gateway", "own"), map[string]string{
		"go.mod":       fmt.Sprintf(goMod, requirements, strings.TrimSuffix(module, "/"), root),
		"go.sum":       readRepoFile(t, "go.sum"),
		exampleFile:    g.files[exampleFile],
		"against.sh":   shortNight.Replace(g.files["against.sh"]),
		"old-build.sh": g.files["old-build.sh"],
	})
	return g
}

// editService changes the source of the service.
func (g *gateway) editService(edit *strings.Replacer) {
	g.files[serviceFile] = edit.Replace(g.files[serviceFile])
	writeFiles(g.T, g.top, map[string]string{serviceFile: g.files[serviceFile]})
}

// run runs a script in the folder own, requires its exit status, and returns its output.
func (g *gateway) run(want int, script string) string {
	g.Helper()
	output, code := execute(g.T, filepath.Join(g.top, "gateway", "own"), g.env, "sh", "-ec", script)
	require.Equal(g, want, code, output)
	return output
}

// steps returns a script that does what the documented workflow does for an event. payload has the fields of github.event. This clone
// stands for the copy, which would have to be compiled.
func (g *gateway) steps(event string, payload map[string]string) string {
	var workflow struct {
		On   map[string]any
		Jobs struct {
			Test struct {
				Steps []struct {
					If, Uses, Run string
					Env           map[string]string
				}
			}
		}
	}
	require.NoError(g, yaml.Unmarshal([]byte(g.files[".github/workflows/scenarios.yaml"]), &workflow))
	require.Contains(g, workflow.On, event)

	conditions := map[string]bool{
		"": true, "github.event_name == 'schedule'": event == "schedule", "github.event_name != 'schedule'": event != "schedule",
	}
	script := []string{fmt.Sprintf("export GITHUB_EVENT_NAME=%s GITHUB_ENV=%q", event, filepath.Join(g.TempDir(), "env"))}
	for _, step := range workflow.Jobs.Test.Steps {
		if strings.HasPrefix(step.Uses, "actions/setup-go@") {
			script = append(script, `echo GOTOOLCHAIN=local >> "$GITHUB_ENV"`)
		}
		if step.Run == "" {
			continue
		}
		require.Contains(g, conditions, step.If)
		require.NotContains(g, step.Run, "${{", "the shell would execute the event's data")
		if !conditions[step.If] {
			continue
		}

		script = append(script, `set -a; . "$GITHUB_ENV"; set +a`)
		for name, expression := range step.Env {
			script = append(script, fmt.Sprintf("export %s=%q", name, firstField(expression, payload)))
		}
		script = append(script, strings.TrimSpace(step.Run))
	}
	return strings.Replace(strings.Join(script, "\n"), "../.github/stormwatch", root, 1)
}

// firstField evaluates an expression such as ${{ github.event.a || github.event.b }}.
func firstField(expression string, payload map[string]string) (value string) {
	for field := range strings.SplitSeq(strings.Trim(expression, "${ }"), " || ") {
		value = cmp.Or(value, payload[strings.TrimPrefix(field, "github.event.")])
	}
	return value
}

func TestDocumentedWorkflowFindsEachEventsBase(t *testing.T) {
	g := newGateway(t, strings.NewReplacer())
	commit := func(name string) string {
		return strings.TrimSpace(g.run(0, commitAll+" --allow-empty -m "+name+" && git rev-parse HEAD"))
	}
	fork := commit("fork")
	commit("trunk")
	g.run(0, "git update-ref refs/remotes/origin/trunk HEAD && git checkout -q "+fork)
	earlier := commit("earlier")
	parent := commit("parent")
	commit("head")

	const fakeGo = `go() { echo "$GOTOOLCHAIN: $*"; }` + "\n"
	for name, c := range map[string]struct{ event, field, value, base string }{
		"an updated pull request": {"pull_request", "before", earlier, parent},
		"a merge queue":           {"merge_group", "merge_group.base_sha", earlier, earlier},
		"a push":                  {"push", "before", earlier, earlier},
		"a new branch":            {"push", "before", strings.Repeat("0", len(fork)), fork},
		"a force push":            {"push", "before", strings.Repeat("1", len(fork)), fork},
		"a manual run":            {"workflow_dispatch", "", "", fork},
	} {
		output := g.run(0, fakeGo+g.steps(c.event, map[string]string{c.field: c.value, "repository.default_branch": "trunk"}))
		require.Contains(t, output, "auto: mod tidy\nauto: run ./mine run --manager mine --against "+c.base+" pull-request\n", name)
		require.NotContains(t, output, "soak", name)
	}
	require.NotContains(t, g.run(128, fakeGo+g.steps("push", nil)), "--against", "without any base, the job fails")
}

func TestDocumentedNightSoaksAfterAllScenarios(t *testing.T) {
	g := newGateway(t, strings.NewReplacer())
	g.run(0, commitAll+" && git tag v1")

	const fakeGo = `go() { echo "$*"; [ "$3" != "$FAILING" ]; }` + "\n"
	const allThenSoak = `^run ./mine run --manager mine --against v1 --report \S+ --junit \S+\nrun ./mine soak .*--against v1 `
	for failing, status := range map[string]int{"neither": 0, "run": 1, "soak": 1} {
		g.env = []string{"FAILING=" + failing}
		require.Regexp(t, allThenSoak, g.run(status, fakeGo+g.files["against.sh"]), failing)
	}
}

func TestDocumentedWorkflowComparesWithTheOldCode(t *testing.T) {
	testutil.Long(t)
	g := newGateway(t, strings.NewReplacer())
	summary := filepath.Join(t.TempDir(), "summary.md")
	g.env = []string{"STORMWATCH_PLAIN=1", "GITHUB_ACTIONS=true", "GITHUB_STEP_SUMMARY=" + summary}
	gate := func(scenarios string) string {
		return strings.Replace(g.steps("pull_request", nil), "pull-request", scenarios, 1)
	}

	g.run(0, commitAll)
	require.Contains(t, g.run(0, gate("leader-moved hung-leader-disk")), "0 new problems, 1 old")
	text, err := os.ReadFile(summary)
	require.NoError(t, err)
	require.Contains(t, string(text), "own/mine/main.go", "the pull request that adds the adapter")

	require.Contains(t, g.run(0, g.steps("schedule", nil)), "1 schedule in ", "a night without a tag")
	commit := strings.TrimSpace(g.run(0, "git rev-parse HEAD"))
	require.Contains(t, g.run(0, "cat night-*/soak/soak.json"), `"against": "`+commit+`"`)
	for _, part := range []string{"scenarios", "soak"} {
		require.Contains(t, g.run(0, "cat night-*/"+part+".xml"), "<testcase ")
		g.run(0, "test -s night-*/"+part+".html")
	}

	const dependency = "github.com/mattn/go-shellwords" // any module that Stormwatch does not require
	version := captures(t, dependency+` (\S+)`, readRepoFile(t, ".ci/tools.mod"))[0]
	g.editService(strings.NewReplacer(`"sync"`, `"sync"; _ "`+dependency+`"`))
	g.editService(strings.NewReplacer("values.Store(string(e.", "panic(e.Type); values.Store(string(e."))
	g.run(0, "go -C .. mod edit -require "+dependency+"@"+version+" && "+commitAll)
	require.Contains(t, g.run(1, gate("leader-moved")), "no crash: crash in cache.Follow")
}

// The old service holds a mutex across a wait, and spins once its watch has ended. A second later it reads and watches again.
// The regression makes that an hour. All these sleeps are part of the service, and pass in virtual time.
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
	info, err := buildinfo.ReadFile(filepath.Join(g.top, "gateway", "own", "old"))
	require.NoError(t, err)
	require.Contains(t, info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "0"}, "the old build for a Job is static")
}
