package repotest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// workflow holds the tested parts of .github/workflows/soak.yaml.
type workflow struct {
	Env  map[string]string
	Jobs struct {
		Soak struct {
			Strategy struct {
				Matrix struct{ Manager, Shard []string }
			}
			Steps []struct{ Name, Run string }
		}
	}
}

// script returns the commands that run the soak.
func (w workflow) script() string {
	for _, step := range w.Jobs.Soak.Steps {
		if step.Name == "Soak" {
			return step.Run
		}
	}
	return ""
}

// cronJob holds the tested parts of deploy/soak-job.yaml. A test in examples/wild decodes that file into Kubernetes types.
type cronJob struct {
	Spec struct {
		JobTemplate struct {
			Spec struct {
				Completions int
				Template    struct {
					Spec struct {
						Containers []struct{ Command, Args []string }
					}
				}
			}
		} `yaml:"jobTemplate"`
	}
}

// A nightly soak has a range of a million seeds, whose last seed ends in lastSeed. Replacing those digits with firstSeedOnly shrinks the
// range to one seed.
const lastSeed, firstSeedOnly = "999999", "000000"

// runNightlyScript runs a nightly script in a folder, with this test binary as stormwatch. To save time, it limits a soak to one seed and
// passes --explain=false.
func runNightlyScript(t *testing.T, dir string, environment []string, words ...string) (output string, code int) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(dir, 0o755))
	link := filepath.Join(dir, "stormwatch")
	if _, err := os.Lstat(link); err != nil {
		require.NoError(t, os.Symlink(self, link))
	}
	short := strings.NewReplacer(
		lastSeed, firstSeedOnly, "--seeds today", "--seeds 1-1", "stormwatch soak", "stormwatch soak --explain=false")
	for i := range words {
		words[i] = short.Replace(words[i])
	}
	return execute(t, dir, append(environment, asCommand+"=yes", "PATH="+dir+":"+os.Getenv("PATH")), words[0], words[1:]...)
}

// The scripts of the nightly workflow and of the CronJob must exit with the status of "stormwatch soak". They must also pass --known and
// --unjudged, so that a known failure or a single run that was not judged does not fail the job.
func TestNightlyScriptPreservesExitStatus(t *testing.T) {
	testutil.NeedTool(t, "bash")
	var w workflow
	require.NoError(t, yaml.Unmarshal([]byte(readRepoFile(t, ".github/workflows/soak.yaml")), &w))
	var c cronJob
	_, document, _ := strings.Cut(readRepoFile(t, "deploy/soak-job.yaml"), "\n---\n")
	require.NoError(t, yaml.Unmarshal([]byte(document), &c))
	pod := c.Spec.JobTemplate.Spec.Template.Spec.Containers[0]
	for _, words := range [][]string{{"bash", "-ec", w.script()}, append(pod.Command, pod.Args...)} {
		for _, status := range []int{0, 1, 2, 3, 137} {
			dir := t.TempDir()
			pretend := fmt.Sprintf("#!/bin/sh\ncase \"$*\" in soak*--known*'--unjudged 1%%'*) exit %d;; esac\nexit 4\n", status)
			require.NoError(t, os.WriteFile(filepath.Join(dir, "stormwatch"), []byte(pretend), 0o755))
			environment := []string{"RESULTS=" + dir, "JOB=stormwatch-soak-1", "JOB_COMPLETION_INDEX=0"}
			output, code := runNightlyScript(t, dir, environment, words...)
			require.Equal(t, status, code, output)
		}
	}
}

// runPod runs the command of a manifest's CronJob, with a script in place of stormwatch.
func runPod(t *testing.T, manifest, script string) (output string, code int) {
	t.Helper()
	var c cronJob
	_, document, _ := strings.Cut(readRepoFile(t, manifest), "\n---\n")
	require.NoError(t, yaml.Unmarshal([]byte(document), &c))
	pod := c.Spec.JobTemplate.Spec.Template.Spec.Containers[0]

	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "stormwatch"), []byte("#!/bin/sh\n"+script), 0o755))
	environment := []string{"RESULTS=" + dir, "JOB=stormwatch-soak-1", "JOB_COMPLETION_INDEX=0"}
	return runNightlyScript(t, dir, environment, append(pod.Command, pod.Args...)...)
}

func TestSIGTERMReachesTheSoakOfAPod(t *testing.T) {
	const soak = "trap 'echo stopped; exit 3' TERM; kill -TERM $PPID; while kill -0 $PPID; do :; done"
	output, code := runPod(t, "deploy/soak-job.yaml", soak)
	require.Equal(t, 3, code, output)
	require.Contains(t, output, "stopped")
}

func TestGameDayNeedsAFaultOnEachMember(t *testing.T) {
	testutil.NeedTool(t, "grep")
	for extent, want := range map[string]int{"each member": 0, "some members": 3, "no member": 3} {
		require.Contains(t, readRepoFile(t, "harness/internal/model/rule/rule.go"), `"`+extent+`"`)
		output, code := runPod(t, "deploy/game-day.yaml", `echo '{"rule":"`+extent+`"}' > day.jsonl`)
		require.Equal(t, want, code, output)
	}
}

// No key is safe to write in every user's cluster, so deploy/game-day.yaml has only a placeholder for --write. "stormwatch attend" must
// refuse to start until the user has replaced the placeholder.
func TestGameDayNeedsAKeyToWrite(t *testing.T) {
	write := captures(t, `--write ('.*')`, readRepoFile(t, "deploy/game-day.yaml"))
	require.Len(t, write, 1)

	script := "stormwatch attend --endpoints http://localhost:0 --watches /services/ --write " + write[0]
	output, code := runNightlyScript(t, t.TempDir(), nil, "sh", "-c", script)
	require.Equal(t, 2, code, output)
	require.Contains(t, output, "want a key and a value")
}

func TestNightlyWorkflowFailsOnNewFailures(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	var w workflow
	require.NoError(t, yaml.Unmarshal([]byte(readRepoFile(t, ".github/workflows/soak.yaml")), &w))
	for i, shard := range w.Jobs.Soak.Strategy.Matrix.Shard {
		require.Equal(t, fmt.Sprintf("%d/%d", i, len(w.Jobs.Soak.Strategy.Matrix.Shard)), shard, "every seed is in a shard")
	}
	script := w.script()
	seeds := strings.NewReplacer("${{ github.run_number }}", "12", lastSeed, firstSeedOnly).Replace(w.Env["SEEDS"])
	require.Equal(t, "12000000-12000000", seeds)
	run := func(manager, known string) int {
		dir := filepath.Join(t.TempDir(), manager)
		require.NoError(t, os.MkdirAll(filepath.Join(dir, ".ci"), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, ".ci", "known-failures.txt"), []byte(known), 0o600))
		output, code := runNightlyScript(t, dir, []string{
			"LENGTH=15m", "SEEDS=" + seeds, "SHARD=0/1", "MANAGER=" + manager,
			"GITHUB_ACTIONS=true", "GITHUB_STEP_SUMMARY=summary.md",
		}, "bash", "-ec", script)
		summary, err := os.ReadFile(filepath.Join(dir, "summary.md"))
		require.NoError(t, err, output)
		require.Equal(t, 1, strings.Count(string(summary), "## Soak of "+manager))
		require.Equal(t, code == 1, strings.Contains(output, "\n::error "), output)
		return code
	}
	for _, manager := range w.Jobs.Soak.Strategy.Matrix.Manager {
		require.Zero(t, run(manager, ""))
	}
	require.Equal(t, 1, run("naive", ""))
}

func TestNightlyCronJobVariesSeedsAndResumes(t *testing.T) {
	testutil.Nightly(t)

	t.Parallel()
	var c cronJob
	_, document, _ := strings.Cut(readRepoFile(t, "deploy/soak-job.yaml"), "\n---\n")
	require.NoError(t, yaml.Unmarshal([]byte(document), &c))
	job := c.Spec.JobTemplate.Spec
	container := job.Template.Spec.Containers[0]
	script := strings.ReplaceAll(container.Args[0], "/known-failures.txt", root+"/.ci/known-failures.txt")
	require.Contains(t, script, fmt.Sprintf(`--shard "$JOB_COMPLETION_INDEX/%d"`, job.Completions), "every seed is in a shard")
	dir := t.TempDir()
	run := func(night string) string {
		environment := []string{"RESULTS=" + dir, "JOB=stormwatch-soak-" + night, "JOB_COMPLETION_INDEX=0"}
		output, code := runNightlyScript(t, filepath.Join(t.TempDir(), "pod"), environment, append(container.Command, script)...)
		require.Zero(t, code, output)
		runs, err := os.ReadFile(filepath.Join(dir, "stormwatch-soak-"+night, "shard-0", "runs.jsonl"))
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(runs), "\n"))
		require.Contains(t, string(runs), `"seed":`+night+firstSeedOnly+`,`)
		return string(runs)
	}
	first := run("29703077")
	run("29704517")
	require.Equal(t, first, run("29703077"))

	// A plain file serves as a volume that cannot be written, because not even root can create a folder inside a file.
	file := filepath.Join(dir, "volume")
	require.NoError(t, os.WriteFile(file, nil, 0o640))
	output, code := runNightlyScript(t, filepath.Join(t.TempDir(), "pod"), []string{"RESULTS=" + file, "JOB=stormwatch-soak-1"},
		append(container.Command, script)...)
	require.Equal(t, 1, code)
	require.Regexp(t, `(?m)^user \d+ cannot write to the volume, which belongs to user \d+ and group \d+, with `+
		`mode 640: see deploy/README.md$`, output)
}

// This tests deploy/night.sh with the files that docs/soak.md shows, and the workflow that runs the script. The script runs in real time,
// so outside the nightly tier (-all) its command is only parsed.
func TestDocumentedNightlyScriptsWork(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	require.NoError(t, os.WriteFile("client.py", []byte(readRepoFile(t, "examples/programs/client.py")), 0o600))

	files := map[string]string{"night.sh": readRepoFile(t, "deploy/night.sh")}
	for _, b := range blocks(t, "docs/soak.md") {
		if b.file() != "" {
			files[b.file()] = b.text
		}
	}
	writeFiles(t, dir, files)
	job := readRepoFile(t, "deploy/program-workflow.yaml")
	require.NoError(t, yaml.Unmarshal([]byte(job), new(workflow)))
	action := "./" + captures(t, `git archive --prefix (\S+)/ `, readRepoFile(t, "docs/ci.md"))[0]
	require.Regexp(t, `(?s)uses: actions/setup-go@.*uses: `+action+`\n.*sh night.sh`, job, "the page's copy of the action builds with Go")
	require.Contains(t, job, "stormwatch run --file stormwatch.yaml", "without that file, it would otherwise test a built-in client")
	if testutil.IsNightly() {
		output, code := runNightlyScript(t, dir, nil, "sh", "-c", files["night.sh"])
		require.Contains(t, []int{0, 1}, code, output)
		require.Contains(t, output, ": 1 schedule in ")
		require.Contains(t, output, "using stormwatch.yaml")
		return
	}
	require.NoError(t, os.WriteFile("stormwatch", []byte("#!/bin/sh\nprintf '%s\\n' \"$@\" '' >> said\n"), 0o700))
	output, code := execute(t, dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, "sh", "night.sh")
	require.Zero(t, code, output)
	logged, err := os.ReadFile("said")
	require.NoError(t, err)
	commands := strings.Split(strings.TrimSpace(string(logged)), "\n\n")
	require.Len(t, commands, 1)
	require.Contains(t, commands[0], "--file\nstormwatch.yaml\n", "without that file, the soak would otherwise test a built-in client")
	for _, c := range commands {
		requireValidArgs(t, strings.Split(c, "\n"))
	}
}

// workflowStep holds the tested parts of a step of a workflow.
type workflowStep struct {
	Name, If, Uses, Run string
	With                map[string]string
}

// patchedTestStep returns the step that runs the Go tests with stormwatch test. [adapterWorkflow] has that step in a comment.
func patchedTestStep(t *testing.T) workflowStep {
	t.Helper()
	comment := captures(t, `(?m)^( +# - name: .*\n(?: +#   .*\n)+)`, readRepoFile(t, adapterWorkflow))[0]
	var steps []workflowStep
	require.NoError(t, yaml.Unmarshal([]byte(strings.ReplaceAll(comment, "      # ", "")), &steps))
	require.Len(t, steps, 1)
	return steps[0]
}

func TestDocumentedJobForGoTestsIsComplete(t *testing.T) {
	var job struct {
		Jobs struct {
			Test struct{ Steps []workflowStep }
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(readRepoFile(t, adapterWorkflow)), &job))
	steps, patched := job.Jobs.Test.Steps, patchedTestStep(t)

	replaced := slices.IndexFunc(steps, func(s workflowStep) bool { return s.Name == patched.Name })
	require.NotEqual(t, -1, replaced, "the workflow has no step to replace")
	require.Equal(t, steps[replaced].If, patched.If)

	version := captures(t, `\ngo (\d+\.\d+)`, readRepoFile(t, "go.mod"))[0]
	require.Regexp(t, `(?s)actions/checkout@.*go-version:`+version+`\.x.* -o "\$RUNNER_TEMP/stormwatch" `, fmt.Sprint(steps[:replaced]))
}

func TestDocumentedJobIsBriefWhenGreen(t *testing.T) {
	testutil.NeedTool(t, "grep")
	const (
		progress = "=== RUN   TestShop/stops/healthy\n        --- PASS: TestShop/stops/healthy (0.01s)\n"
		story    = "        0.010s  alpha  FAULT: etcd compacts\n"
		subtest  = "        blocked by lost-lease\n" // unlike a row of the table, this line does not name the blocked promise
		known    = "        known       lost-lease   it gets a new lease each time it loses one\n"
		blocked  = "        blocked     long-outage  by lost-lease\n"
		untested = "        not tested  recovers     left out by -run, -skip or -failfast\n"
		fixed    = "        kept        expires      it goes when its process dies: if you have fixed it, remove it from Known\n"
		rows     = known + blocked + untested + fixed
		result   = "--- PASS: TestShop (9.00s)\nok  \texample.com/shop\t9.1s\n"
	)
	for status, want := range []string{rows + result, story + subtest + rows + result} {
		dir := t.TempDir()
		stub := fmt.Sprintf("#!/bin/sh\nprintf %%s '%s'\nexit %d\n", progress+story+subtest+rows+result, status)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "stormwatch"), []byte(stub), 0o700))
		output, code := execute(t, dir, []string{"RUNNER_TEMP=" + dir}, "sh", "-e", "-c", patchedTestStep(t).Run)
		require.Equal(t, status, code)
		require.Equal(t, want, output)
	}
}
