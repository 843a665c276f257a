package repotest_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// This file tests "make night" and its script .ci/night. The tests use a temporary repository, in which small fake steps replace
// the steps of the nightly run.

// steps holds the fake steps that the tests append to the Makefile. The steps "send" and "receive" wait for each other at a named pipe, so
// they finish only if they run at the same time.
const steps = `
a b c:
	@echo $@ >> .build/ran; echo $@ has $(SEEDS) seeds; test ! -e .build/break-$@
edit:
	@echo changed >> main.go
send:
	@echo hello > .build/pipe
receive:
	@cat .build/pipe
hang:
	@echo $@ >> .build/ran; test ! -e .build/break-$@ || exec sleep 600 > .build/pipe
low normal:
	@ps -o nice= -p $$$$ > .build/$@
seeded:
	@echo $(SEED) >> .build/ran
`

// repository is a temporary git repository with copies of the project's Makefile and of the script .ci/night, and a few empty files.
type repository struct {
	*testing.T
	dir   string
	lanes []string
}

func newRepository(t *testing.T, computing, crowded, waiting string) repository {
	testutil.SkipIfShort(t)
	t.Parallel()
	for _, tool := range []string{"make", "bash", "git", "grep", "sed"} {
		testutil.NeedTool(t, tool)
	}
	r := repository{t, t.TempDir(), []string{"COMPUTING=" + computing, "CROWDED=" + crowded, "WAITING=" + waiting}}
	for name, more := range map[string]string{"Makefile": steps, ".ci/night": "", ".ci/night.mk": "", ".gitignore": ""} {
		text, err := os.ReadFile(filepath.Join("../../..", name))
		require.NoError(t, err)
		r.write(name, string(text)+more)
	}
	for _, name := range []string{"main.go", "README.md", "harness/explain/text.md", ".build/ran"} {
		r.write(name, "")
	}
	require.NoError(t, syscall.Mkfifo(r.path(".build/pipe"), 0o600))
	r.shell("git init -q && git add .")
	return r
}

func (r repository) path(name string) string { return filepath.Join(r.dir, name) }

func (r repository) write(name, text string) {
	require.NoError(r, os.MkdirAll(filepath.Dir(r.path(name)), 0o755))
	require.NoError(r, os.WriteFile(r.path(name), []byte(text), 0o755))
}

// command returns a command that inherits nothing from the make or git that may be running this test.
func (r repository) command(name string, args ...string) *exec.Cmd {
	c := exec.CommandContext(r.Context(), name, args...)
	c.Dir, c.Env = r.dir, []string{"PATH=" + os.Getenv("PATH")}
	return c
}

func (r repository) shell(line string) string {
	r.Helper()
	output, err := r.command("sh", "-c", line).CombinedOutput()
	require.NoError(r, err, "%s: %s", line, output)
	return strings.TrimSpace(string(output))
}

func (r repository) makeNight(args ...string) *exec.Cmd {
	return r.command("make", append(append([]string{"night"}, r.lanes...), args...)...)
}

// night runs "make night" and returns its output. It requires the outcome in passes, and that exactly the steps listed in ran have run.
func (r repository) night(passes bool, ran string, args ...string) string {
	r.Helper()
	r.write(".build/ran", "")
	output, err := r.makeNight(args...).CombinedOutput()
	require.Equal(r, passes, err == nil, "%v: %s", err, output)
	require.ElementsMatch(r, strings.Fields(ran), strings.Fields(r.shell("cat .build/ran")), "%s", output)
	return string(output)
}

func TestOnlyFailedStepsRunAgain(t *testing.T) {
	r := newRepository(t, "a b", "c", "")
	r.write(".build/break-a", "")
	table := r.night(false, "a b c")
	require.Regexp(t, `(?m)^a +failed +\d+:\d\d +\d+:\d\d +\.build/night/\w+/a\.log\nb +passed +\d+:\d\d +\d+:\d\d$`, table)
	require.Contains(t, r.shell("cat .build/night/*/a.log"), "a has 3 seeds")
	r.night(false, "a")
	r.shell("rm .build/break-a")
	require.Regexp(t, `(?m)^b +passed .* skipped`, r.night(true, "a"))
	r.night(true, "")
}

func TestCodeChangesInvalidateResults(t *testing.T) {
	r := newRepository(t, "a", "", "")
	r.night(true, "a")
	for _, change := range []struct{ command, ran string }{
		{"echo edited > README.md && mkdir docs && touch docs/gate.md ignored.out main.go", ""},
		{"echo edited > main.go", "a"},
		{"git add main.go", ""},
		{"touch 'new file.go'", "a"},
		{"mv 'new file.go' renamed.go", "a"},
		{"rm main.go", "a"},
		{"echo embedded > harness/explain/text.md", "a"},
		// Emptying the file restores a state in which the step has already passed, so no step runs.
		{": > harness/explain/text.md", ""},
	} {
		t.Log(change.command)
		r.shell(change.command)
		r.night(true, change.ran)
	}
}

func TestNarrowedStepDoesNotCountAsWhole(t *testing.T) {
	r := newRepository(t, "a", "", "")
	r.night(true, "a", "SEEDS=1")
	r.night(true, "a")
}

func TestSeedsComeFromTheDate(t *testing.T) {
	r := newRepository(t, "seeded", "", "")
	r.write(".build/bin/date", "#!/bin/sh\necho 300102000\n")
	output := r.shell(`PATH="$PWD/.build/bin:$PATH" make night ` + strings.Join(r.lanes, " "))
	require.Contains(t, output, "The seeds start at 300102000.")
	require.Equal(t, "300102000", r.shell("cat .build/ran"))

	r.night(true, "7", "SEED=7")
	r.night(true, "", "SEED=7")
}

func TestChangeDuringAStepVoidsItsPass(t *testing.T) {
	r := newRepository(t, "edit", "", "")
	require.Regexp(t, `(?m)^edit +outdated `, r.night(false, ""))
}

func TestStepsVariableSelectsSteps(t *testing.T) {
	r := newRepository(t, "a b", "", "c")
	require.Contains(t, r.night(false, "", "STEPS=a d"), "d is not a step of make night; the steps are: a b c")
	r.night(true, "", "-n")
	r.night(true, "a c", "STEPS=c a")
	r.night(true, "b")
}

func TestLanesRunSideBySide(t *testing.T) {
	r := newRepository(t, "send low", "normal", "receive")
	testutil.NeedTool(t, "ps")
	r.night(true, "")
	require.Equal(t, r.shell("ps -o nice= -p $$"), r.shell("cat .build/normal"))
	low, err := strconv.Atoi(r.shell("cat .build/low"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, low, 19)
}

func TestInterruptedNightContinues(t *testing.T) {
	r := newRepository(t, "", "a hang b", "")
	r.write(".build/break-hang", "")
	var output bytes.Buffer
	night := r.makeNight()
	night.Stdout, night.Stderr, night.SysProcAttr = &output, &output, &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, night.Start())
	pipe, err := os.Open(r.path(".build/pipe")) // blocks until the step "hang" has opened the pipe
	require.NoError(t, err)
	defer pipe.Close()

	require.NoError(t, syscall.Kill(-night.Process.Pid, syscall.SIGTERM))
	require.Error(t, night.Wait())
	_, err = output.ReadFrom(pipe) // blocks until the process of the step "hang" has exited and so closed the pipe
	require.NoError(t, err)
	require.Regexp(t, `(?m)^a +passed .*\nhang +interrupted .*\nb +not run$`, output.String())

	r.shell("rm .build/break-hang")
	r.night(true, "hang b")
}
