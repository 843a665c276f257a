package repotest

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// adapterWorkflow is the GitHub workflow that docs/ci.md tells the reader to copy for a Go adapter.
const adapterWorkflow = "deploy/adapter-workflow.yaml"

// adapterJob runs [adapterWorkflow] in a temporary repository with the example service of [managerGuide].
type adapterJob struct {
	*gateway
	// settings are the values that the reader fills in at the top of the workflow.
	settings map[string]string
}

// newAdapterJob returns a job whose folder "stormwatch" is still empty. The workflow expects a copy of Stormwatch in .github/stormwatch.
// The job gets a link to this repository instead, whose packages are already in the build cache.
func newAdapterJob(t *testing.T) *adapterJob {
	g := newGateway(t, strings.NewReplacer())
	g.run(0, "cd .. && git rm -qr own && rm -rf own && mkdir stormwatch ../.github && "+commitAll)
	g.dir = filepath.Join(g.top, "gateway", "stormwatch")
	require.NoError(t, os.Symlink(root, filepath.Join(g.top, ".github", "stormwatch")))
	return &adapterJob{gateway: g, settings: map[string]string{}}
}

// fakeGo is a script that replaces the go command, and prints its arguments. For "go build", it writes a fake that does the same.
// The fake of the adapter fails for the subcommand in $FAILING, and the fake of the stormwatch command runs $INIT. For "go test", fakeGo
// runs $REAL_GO if that is set.
const fakeGo = `#!/bin/sh
echo "$GOTOOLCHAIN: $*"
if [ "$1" = test ] && [ -n "$REAL_GO" ]; then exec "$REAL_GO" "$@"; fi
if [ "$*" = build ]; then
	printf '#!/bin/sh\necho "adapter $*"\n[ "$1" != "$FAILING" ]\n' > stormwatch
	chmod +x stormwatch
elif [ "$1" = build ]; then
	printf '#!/bin/sh\necho "stormwatch $*"\neval "$INIT"\n' > "$5"
	chmod +x "$5"
fi
`

// newFakeAdapterJob returns a job whose folder "stormwatch" is committed. The job uses fakeGo, so it compiles nothing.
func newFakeAdapterJob(t *testing.T) *adapterJob {
	j := newAdapterJob(t)
	bin := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bin, "go"), []byte(fakeGo), 0o700))
	j.env = []string{"PATH=" + bin + string(os.PathListSeparator) + os.Getenv("PATH")}

	writeFiles(t, j.dir, map[string]string{"go.work": "use .\n", "against.sh": j.files["against.sh"]})
	j.commit("adapter")
	return j
}

// commit commits all changes, and returns the new commit's hash.
func (j *adapterJob) commit(name string) string {
	return strings.TrimSpace(j.run(0, commitAll+" --allow-empty -m "+name+" && git rev-parse HEAD"))
}

// steps returns a script that does what the workflow does for an event. payload has the fields of github.event.
func (j *adapterJob) steps(event string, payload map[string]string) string {
	var workflow struct {
		On       map[string]any
		Env      map[string]string
		Defaults struct{ Run map[string]string }
		Jobs     struct {
			Test struct {
				Steps []struct {
					If, Uses, Run string
					Env           map[string]string
				}
			}
		}
	}
	require.NoError(j, yaml.Unmarshal([]byte(readRepoFile(j.T, adapterWorkflow)), &workflow))
	require.Contains(j, workflow.On, event)
	require.Equal(j, filepath.Base(j.dir), workflow.Defaults.Run["working-directory"])

	temp := j.TempDir()
	variables := map[string]string{
		"GITHUB_EVENT_NAME": event, "GITHUB_ENV": filepath.Join(temp, "env"), "GITHUB_WORKSPACE": j.top, "RUNNER_TEMP": temp,
	}
	maps.Copy(variables, workflow.Env)
	for name, value := range j.settings {
		require.Contains(j, workflow.Env, name)
		variables[name] = value
	}
	var script []string
	for name, value := range variables {
		script = append(script, fmt.Sprintf("export %s=%q", name, value))
	}

	conditions := map[string]bool{
		"": true, "github.event_name == 'schedule'": event == "schedule", "github.event_name != 'schedule'": event != "schedule",
		// This condition is always true here, because the script, unlike the real job, ends at its first failure.
		"${{ !cancelled() && steps.workspace.outcome == 'success' }}": true,
	}
	for _, step := range workflow.Jobs.Test.Steps {
		if strings.HasPrefix(step.Uses, "actions/setup-go@") {
			script = append(script, `echo GOTOOLCHAIN=local >> "$GITHUB_ENV"`)
		}
		if step.Run == "" {
			continue
		}
		require.Contains(j, conditions, step.If)
		require.NotContains(j, step.Run, "${{", "the shell would execute the event's data")
		if !conditions[step.If] {
			continue
		}

		script = append(script, "(", `set -a; . "$GITHUB_ENV"; set +a`) // each step has a shell of its own
		for name, expression := range step.Env {
			script = append(script, fmt.Sprintf("export %s=%q", name, firstField(expression, payload)))
		}
		script = append(script, strings.TrimSpace(step.Run), ")")
	}
	return strings.Join(script, "\n")
}

// firstField evaluates a workflow expression such as ${{ github.event.a || github.event.b }}: it returns the first of the fields that is
// not empty in payload.
func firstField(expression string, payload map[string]string) (value string) {
	for field := range strings.SplitSeq(strings.Trim(expression, "${ }"), " || ") {
		value = cmp.Or(value, payload[strings.TrimPrefix(field, "github.event.")])
	}
	return value
}

func TestDocumentedWorkflowFindsEachEventsBase(t *testing.T) {
	j := newFakeAdapterJob(t)
	fork := j.commit("fork")
	j.commit("trunk")
	j.run(0, "git update-ref refs/remotes/origin/trunk HEAD && git checkout -q "+fork)
	earlier := j.commit("earlier")
	parent := j.commit("parent")
	j.commit("head")

	for name, c := range map[string]struct{ event, field, value, base string }{
		"an updated pull request is compared with the parent of HEAD": {"pull_request", "before", earlier, parent},
		"a merge queue is compared with the base commit of its merge group": {
			"merge_group", "merge_group.base_sha", earlier, earlier,
		},
		"a push is compared with the commit before the push": {"push", "before", earlier, earlier},
		"a new branch is compared with the commit where it left the default branch": {
			"push", "before", strings.Repeat("0", len(fork)), fork,
		},
		"a force push is compared with the commit where the branch left the default branch": {
			"push", "before", strings.Repeat("1", len(fork)), fork,
		},
		"a manual run is compared with the commit where the branch left the default branch": {"workflow_dispatch", "", "", fork},
	} {
		output := j.run(0, j.steps(c.event, map[string]string{c.field: c.value, "repository.default_branch": "trunk"}))
		require.Contains(t, output, "auto: build\nadapter run --against "+c.base+" pull-request\n", name)
		require.NotContains(t, output, "soak", name)
	}
	require.NotContains(t, j.run(128, j.steps("push", nil)), "--against", "without any base, the job fails")
}

func TestDocumentedWorkflowRefusesOutdatedGoWork(t *testing.T) {
	j := newFakeAdapterJob(t)
	j.env = append(j.env, "INIT=echo use ../hooks >> stormwatch/go.work")
	requireRefused := func(reason string) {
		for _, event := range []string{"pull_request", "schedule"} {
			output := j.run(1, j.steps(event, nil))
			require.Contains(t, output, reason, event)
			require.Contains(t, output, "Run stormwatch init", event)
			require.NotContains(t, output, "--against", event)
		}
	}
	requireRefused("+use ../hooks")

	j.run(0, "git rm -qf go.work && echo go.work > .gitignore && "+commitAll)
	requireRefused("pathspec 'go.work'")
}

func TestDocumentedWorkflowUsesThePinnedStormwatch(t *testing.T) {
	j := newFakeAdapterJob(t)
	require.Contains(t, j.run(0, j.steps("pull_request", nil)), "stormwatch init --clone "+j.top+"/.github/stormwatch\n")

	require.NoError(t, os.Remove(filepath.Join(j.top, ".github", "stormwatch")))
	require.Contains(t, j.run(1, j.steps("pull_request", nil)), "Set STORMWATCH_URL and STORMWATCH_COMMIT")

	pinned := j.commit("pinned")
	j.commit("newer")
	j.settings["STORMWATCH_URL"] = "file://" + filepath.Dir(j.dir) // any repository will do, since nothing is compiled
	output, code := execute(t, j.dir, j.env, "sh", "-ec", j.steps("pull_request", nil))
	require.NotZero(t, code, "a URL without a commit is refused")
	require.Contains(t, output, "STORMWATCH_COMMIT")

	j.settings["STORMWATCH_COMMIT"] = pinned
	j.env = append(j.env, `INIT=git -C "$3" rev-parse HEAD`)
	require.Contains(t, j.run(0, j.steps("pull_request", nil)), "/clone\n"+pinned+"\n")
}

func TestDocumentedWorkflowPassesKnownFailures(t *testing.T) {
	j := newFakeAdapterJob(t)
	for event, commands := range map[string]int{"pull_request": 1, "schedule": 2} {
		j.settings["KNOWN_FAILURES"] = ""
		require.NotContains(t, j.run(0, j.steps(event, nil)), "--known", event)

		j.settings["KNOWN_FAILURES"] = "accepted.txt"
		require.Equal(t, commands, strings.Count(j.run(0, j.steps(event, nil)), " --known accepted.txt "), event)
	}
}

// The folder "stormwatch" is a separate module, so "go test ./..." in the service skips its tests. The documented workflow must therefore
// run those tests itself, and fail if one of them fails.
func TestDocumentedWorkflowFailsWithAGoTest(t *testing.T) {
	realGo, err := exec.LookPath("go")
	require.NoError(t, err)
	j := newFakeAdapterJob(t)
	j.env = append(j.env, "REAL_GO="+realGo, "GOWORK=auto", "GOFLAGS=-vet=off")
	writeFiles(t, j.dir, map[string]string{"go.mod": "module example.com/gateway/stormwatch\ngo 1.26\n", "go.work": "go 1.26\nuse .\n"})
	j.commit("module")
	const test = "package main\nimport \"testing\"\nfunc TestLock(t *testing.T) { t.%s() }\n"

	for event, file := range map[string]string{"pull_request": "lock_test.go", "schedule": "locks/lock_test.go"} {
		writeFiles(t, j.dir, map[string]string{file: fmt.Sprintf(test, "Fail")})
		require.Contains(t, j.run(1, j.steps(event, nil)), "--- FAIL: TestLock", event)

		writeFiles(t, j.dir, map[string]string{file: fmt.Sprintf(test, "Log")})
		require.Contains(t, j.run(0, j.steps(event, nil)), "ok  \texample.com/gateway/stormwatch", event)
	}
}

func TestDocumentedNightSoaksAfterAllScenarios(t *testing.T) {
	j := newFakeAdapterJob(t)
	first := strings.TrimSpace(j.run(0, "git rev-parse HEAD"))
	j.run(0, "touch main.go && "+commitAll)
	require.Contains(t, j.run(0, "sh against.sh"), "soak --against "+first, "without a tag")

	j.run(0, "git tag v1")
	const allThenSoak = `adapter run --against v1 --report \S+ --junit \S+\nadapter soak --against v1 `
	for failing, status := range map[string]int{"neither": 0, "run": 1, "soak": 1} {
		require.Regexp(t, allThenSoak, j.run(status, "FAILING="+failing+" sh against.sh"), failing)
	}
}

func TestDocumentedWorkflowComparesWithTheOldCode(t *testing.T) {
	testutil.Long(t)
	j := newAdapterJob(t)
	summary := filepath.Join(t.TempDir(), "summary.md")
	j.env = []string{"STORMWATCH_PLAIN=1", "GITHUB_ACTIONS=true", "GITHUB_STEP_SUMMARY=" + summary}
	j.env = append(j.env, "GOFLAGS="+os.Getenv("GOFLAGS")+" -vet=off") // vet would analyze all dependencies
	gate := func(scenarios string) string {
		return strings.Replace(j.steps("pull_request", nil), "pull-request", scenarios, 1)
	}

	const client = "go.etcd.io/etcd/client/v3"
	clientVersion := captures(t, client+` (\S+)`, readRepoFile(t, "go.mod"))[0]
	j.run(0, "go -C .. mod edit -require "+client+"@"+clientVersion+" && "+commitAll)

	require.NoError(t, os.Remove(j.dir))
	output, code := runStormwatch(t, filepath.Dir(j.dir), nil, "init", "--clone", root)
	require.Zero(t, code, output)
	shortNight := strings.NewReplacer("--seeds today", "--seeds 7-7", "./stormwatch run ", "./stormwatch run leader-moved ")
	writeFiles(t, j.dir, map[string]string{"main.go": j.files[exampleFile], "against.sh": shortNight.Replace(j.files["against.sh"])})
	j.run(0, "sed s/pull-request/hung-leader-disk/ main_test.go > short && mv short main_test.go")
	commit := j.commit("adapter")
	j.run(0, "git clean -qfdx") // remove all untracked and ignored files, which a fresh clone in CI would not have

	require.Regexp(t, `(?s)0 new problems, 1 old.*--- FAIL: TestScenarios.*stale-watch`, j.run(1, gate("leader-moved hung-leader-disk")),
		"the gate accepts an old problem, but the test that init wrote does not")
	text, err := os.ReadFile(summary)
	require.NoError(t, err)
	require.Contains(t, string(text), "stormwatch/main.go", "the pull request that adds the adapter")

	writeFiles(t, j.dir, map[string]string{"main_test.go": j.files["main_test.go"], "known.txt": j.files["known.txt"]})
	output = j.run(0, j.steps("schedule", nil))
	require.Contains(t, output, "1 schedule in ", "a night without a tag")
	require.Contains(t, output, "ok  \texample.com/gateway/stormwatch", "the test passes with its known failures")
	require.Contains(t, j.run(0, "cat night-*/soak/soak.json"), `"against": "`+commit+`"`)
	for _, part := range []string{"scenarios", "soak"} {
		require.Contains(t, j.run(0, "cat night-*/"+part+".xml"), "<testcase ")
		j.run(0, "test -s night-*/"+part+".html")
	}

	const dependency = "github.com/mattn/go-shellwords" // any module that Stormwatch does not require
	version := captures(t, dependency+` (\S+)`, readRepoFile(t, ".ci/tools.mod"))[0]
	j.editService(strings.NewReplacer(`"sync"`, `"sync"; _ "`+dependency+`"`))
	j.editService(strings.NewReplacer("values.Store(string(e.", "panic(e.Type); values.Store(string(e."))
	j.run(0, "go -C .. mod edit -require "+dependency+"@"+version+" && "+commitAll)
	require.Contains(t, j.run(1, gate("leader-moved")), "no crash: crash in cache.Follow")

	j.run(0, "mkdir ../hooks && echo module example.com/hooks > ../hooks/go.mod && cd .. && go work init . hooks && "+commitAll)
	require.Contains(t, j.run(1, gate("leader-moved")), "go.work is outdated", "the service has gained a module")
}
