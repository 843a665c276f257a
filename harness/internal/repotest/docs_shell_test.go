package repotest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/harness/internal/judge"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Each documentation page is tested in a temporary folder that acts as a clone. linkedPaths lists the parts of the repository that this
// folder has, as symbolic links.
var linkedPaths = []string{"go.mod", "go.sum", "cmd", "deploy", "examples", "fakes", "harness", "internal", "manager", "scenarios"}

// linkClone creates a folder that acts as a clone of this repository, by linking to its parts. A file that a command creates at the top of
// the folder does not end up in the real repository.
func linkClone(t *testing.T, dir string) {
	t.Helper()
	require.NoError(t, os.Mkdir(dir, 0o755))
	for _, name := range linkedPaths {
		require.NoError(t, os.Symlink(filepath.Join(root, name), filepath.Join(dir, name)))
	}
}

// shell follows a page's instructions in order, starting in a folder that acts as the clone.
type shell struct {
	document     string
	clone        string
	dir          string // the current folder
	buildExample func() (string, error)
	output       string // the output of the last command
	bg           background
	parseOnly    bool     // the commands are only parsed, and not run
	installed    string   // the path of a built stormwatch binary; set only in the nightly tier (-all)
	exported     []string // variables, as NAME=VALUE
	written      []string // with parseOnly, the files that the commands would have written
}

func (s *shell) runPage(t *testing.T) {
	defer s.bg.close()
	s.dir = s.clone
	// The page docs/components.md writes the example program itself. The other pages assume that the program exists.
	if s.document != managerGuide {
		writeFiles(t, s.dir, movedExample(t))
	}
	if guide, ok := continuedGuides[s.document]; ok {
		s.setUpAs(t, guide)
	}
	for _, b := range blocks(t, s.document) {
		// A file below failures/ is not an input: the preceding "stormwatch shrink" has saved it, so compare it with the page.
		if strings.HasPrefix(b.file(), "failures/") && !s.parseOnly {
			saved, err := os.ReadFile(filepath.Join(s.dir, b.file()))
			require.NoError(t, err)
			b.requirePrinted(t, string(saved))
			require.Contains(t, string(saved), b.text[strings.Index(b.text, "\nmanager "):], "%s: shrink finds another schedule", b)
		}
		s.write(t, b)
		if b.label == labelPrints && !s.parseOnly {
			b.requirePrinted(t, s.output)
		}
		if b.language == "text" && b.label == "" {
			s.checkIllustration(t, b)
		}
		if b.language != "sh" || b.file() != "" { // an sh block with a file name is a script, which a separate test runs
			continue
		}
		for _, c := range b.commands() {
			s.run(t, b, c)
		}
	}
	s.bg.stop(t)
	if s.document != "docs/any-program.md" || s.parseOnly {
		return
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		now, err := os.ReadFile(filepath.Join(s.dir, name))
		require.NoError(t, err)
		require.Equal(t, readRepoFile(t, filepath.Join(serviceDir, name)), string(now), "following the page changed the service's versions")
		require.NotContains(t, string(now), "stormwatch")
	}
}

// compilingCommand matches the commands of a guide that compile code. A page that continues the guide needs none of their results.
var compilingCommand = regexp.MustCompile(`^go (install|run|test)\b`)

// setUpAs leaves the shell in the folder in which a reader finishes a guide, with all the files that the reader has written.
func (s *shell) setUpAs(t *testing.T, guide string) {
	t.Helper()
	for _, b := range blocks(t, guide) {
		s.write(t, b)
		if b.language != "sh" {
			continue
		}
		for _, c := range b.commands() {
			if !compilingCommand.MatchString(c.text) {
				s.run(t, b, c)
			}
		}
	}
}

// checkIllustration checks the flags of the Stormwatch commands in a block that is not run.
func (s *shell) checkIllustration(t *testing.T, b block) {
	t.Helper()
	for _, c := range b.commands() {
		if program, arguments := splitProgram(c.text); program != "" {
			require.Contains(t, needsUserProgram, s.document, "%s: put this in an sh block, where it is run: %s", b, c.text)
			requireValidArgs(t, append(shellWords(arguments), "--help"))
		}
	}
}

// serviceDir is the module that acts as the reader's service. It does not depend on this module.
const serviceDir = "examples/service"

// write writes the file that a block shows, if it shows one.
func (s *shell) write(t *testing.T, b block) {
	t.Helper()
	if b.file() == "" {
		return
	}
	top, _, _ := strings.Cut(b.file(), "/")
	require.NotContains(t, linkedPaths, top, "%s would write to the repository", b)
	if b.language == "diff" {
		s.edit(t, b)
		return
	}
	text, why := shorten(s.document, b.text)
	if why != nil {
		t.Logf("%s: %s in a shorter form: %s", b, b.file(), strings.Join(why, "; "))
	}
	file := filepath.Join(s.dir, b.file())
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
}

// run runs a command in the current folder.
func (s *shell) run(t *testing.T, b block, c documentedCommand) {
	c.text = strings.ReplaceAll(c.text, "$(date +%s)", fmt.Sprint(time.Now().Unix()))
	if command, file, ok := strings.Cut(c.text, " > "); ok {
		c.text = command
		defer func() { require.NoError(t, os.WriteFile(filepath.Join(s.dir, file), []byte(s.output), 0o600)) }()
	}
	for _, e := range testedElsewhere {
		if e.match.MatchString(c.text) {
			t.Logf("%s: not run here: %s (%s)", b, c.text, e.why)
			require.Contains(t, goSource(t), "func "+e.test+"(", "the test that covers this command is missing")
			return
		}
	}
	if !testutil.IsNightly() && slowBuilds.MatchString(c.text) {
		t.Logf("%s: not run without -all, since it compiles for minutes: %s", b, c.text)
		return
	}
	if to, ok := strings.CutPrefix(c.text, "cd "); ok {
		if s.dir = filepath.Join(s.dir, to); !s.parseOnly {
			require.DirExists(t, s.dir, "%s: %s", b, c.text)
		}
		return
	}
	if variable, ok := strings.CutPrefix(c.text, "export "); ok {
		s.exported = append(s.exported, variable)
		return
	}
	if target, ok := strings.CutPrefix(c.text, "make "); ok {
		testutil.NeedTool(t, "make")
		list := shellWords(target)
		if target != "help" {
			t.Logf("%s: %s only says what it would do: it runs whole test suites, this test among them, or changes the checkout", b, c.text)
			list = append([]string{"-n"}, list...)
		}
		require.Equal(t, s.clone, s.dir, "%s: %s needs the root of the clone", b, c.text)
		require.Zero(t, s.execute(t, root, "make", list...), "%s: %s\n%s", b, c.text, s.output)
		if target == "records" && !s.parseOnly {
			s.saveRecords(t)
		}
		return
	}
	line, environment := c.text, slices.Clone(s.exported)
	for _, variable := range s.exported {
		name, value, _ := strings.Cut(variable, "=")
		line = strings.ReplaceAll(line, "$"+name+" ", value+" ")
	}
	if name, rest, ok := strings.Cut(line, " "); ok && strings.Contains(name, "=") {
		environment, line = append(environment, strings.ReplaceAll(name, "'", "")), strings.TrimSpace(rest)
	}
	program, arguments := splitProgram(line)
	if rest, ok := strings.CutPrefix(line, initFolderCommand); ok {
		program, arguments = initFolderCommand, rest
	}
	if s.parseOnly {
		s.parse(t, program, shellWords(arguments))
		return
	}
	// A program that starts with ./ is built by the page itself. Any other program has to be installed on this machine.
	if _, command, ok := strings.Cut(arguments, "--exec '"); ok && !strings.HasPrefix(command, "./") {
		interpreter, _, _ := strings.Cut(command, " ")
		if _, err := exec.LookPath(interpreter); err != nil {
			t.Skipf("%s is not installed, so the rest of the document is not followed: %v", interpreter, err)
		}
	}
	s.bg.requireLab(t, c.text)
	short, why := shorten(s.document, arguments)
	isShortened := why != nil
	if isShortened {
		t.Logf("%s: %s in a shorter form, %s: %s", b, c.text, short, strings.Join(why, "; "))
	}
	short = s.bg.remapPorts(t, short)
	if c.background {
		s.output = s.bg.start(t, s.dir, program, shellWords(short))
		return
	}
	environment = append(environment, s.bg.environment()...)
	began, code := time.Now(), 0
	switch {
	case s.isInInitFolder() && strings.HasPrefix(program+short, "go "):
		code = s.runInInitFolder(t, environment, shellWords(program + short)[1:])
	// A long command that is expected to fail needs no Ctrl-C, because it ends at its first failure.
	case testutil.IsNightly() && longRunning.MatchString(c.text) && !fewRuns.MatchString(c.text) && !c.fails:
		s.interrupt(t, s.installed, shellWords(short)...)
	case testutil.IsNightly() && program == "stormwatch ":
		s.output, code = execute(t, s.dir, environment, s.installed, shellWords(short)...)
	case program == "stormwatch ":
		s.output, code = runStormwatch(t, s.dir, environment, shellWords(short)...)
	case program == exampleCommand && !testutil.IsNightly():
		// Running the example in the page's clone would make go compile this repository again for each clone's path. So only check there
		// that the imports resolve, and run a binary that was built once.
		require.Zero(t, s.execute(t, s.dir, "go", "list", "-deps", "./mine"), "%s: %s\n%s", b, c.text, s.output)
		binary, err := s.buildExample()
		require.NoError(t, err)
		code = s.execute(t, s.dir, binary, shellWords(short)...)
	default:
		code = s.runOther(t, environment, program+short)
	}
	t.Logf("%s: %s: %.1fs", b, c.text, time.Since(began).Seconds())
	want := []int{0}
	switch {
	case isShortened && strings.HasPrefix(short, "soak "): // a shortened soak uses other seeds than the page, so it may pass or fail
		want = []int{0, 1}
	// The soaks that the command merges were interrupted with Ctrl-C, so merge reports them as unfinished.
	case testutil.IsNightly() && strings.HasPrefix(short, "merge "):
		want = []int{3}
	case strings.Contains(b.text, c.text+"    # refused if "):
		want = []int{0, 2}
	case c.fails:
		want = []int{1}
	}
	require.Contains(t, want, code, "%s: %s\n%s", b, c.text, s.output)
}

// saveRecords replaces "make records", which takes an hour. It saves the record of one run in a folder that "make records" would fill.
func (s *shell) saveRecords(t *testing.T) {
	t.Helper()
	dir := filepath.Join(s.clone, ".build", "records", "catalogue")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	output, code := runStormwatch(t, s.clone, []string{judge.ArchiveEnv + "=" + dir}, "run", "leader-killed")
	require.Zero(t, code, output)
}

// readOnlyCommand matches the documented go commands that create no file. They run in the real repository instead of the page's linked
// clone, because the repository's packages are in the build cache, and a pattern such as ./... does not follow symbolic links.
var readOnlyCommand = regexp.MustCompile(`^go (install|list|test|-C examples (run|test)) `)

// runOther runs a command line other than the installed stormwatch, and returns its exit status.
func (s *shell) runOther(t *testing.T, environment []string, line string) (code int) {
	t.Helper()
	dir, list := s.dir, shellWords(line)
	environment = append(environment, "GOBIN="+t.TempDir())
	switch {
	case dir != s.clone:
	case readOnlyCommand.MatchString(line):
		dir = root
	case list[0] == "git":
		repository := filepath.Join(root, ".git")
		if _, err := os.Stat(repository); err != nil {
			t.Skipf("this is no clone, so the rest of the document is not followed: %v", err)
		}
		environment = append(environment, "GIT_DIR="+repository)
	}
	s.output, code = execute(t, dir, environment, list[0], list[1:]...)
	return code
}

// parse validates a Stormwatch command without running it. If the command needs a running lab, an installed Go, or a file that an earlier
// command would have written, parse checks only its flags.
func (s *shell) parse(t *testing.T, program string, list []string) {
	t.Helper()
	if program == "" {
		return
	}
	needs := slices.Contains([]string{"lab", "fault", "heal", "attend", "overlay", "init"}, list[0])
	for i, word := range list[1:] {
		top, _, _ := strings.Cut(word, "/")
		needs = needs || slices.Contains(s.written, top) || list[i] == "--keys"
		needs = needs || list[i] == "--against"
		if list[i] == "--out" || list[i] == "--record" {
			s.written = append(s.written, top)
		}
	}
	if needs {
		list = append(list, "--help")
	}
	requireValidArgs(t, list)
}

// requireValidArgs validates a command's arguments. The context is already cancelled, so the command stops after resolving them.
func requireValidArgs(t *testing.T, list []string) {
	t.Helper()
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	var out bytes.Buffer
	require.NotEqual(t, 2, cli.Execute(interrupted, catalogue(), list, &out, &out), "%v: %s", list, &out)
}

// splitProgram splits a command line into the program and its arguments. The program is empty unless it is Stormwatch.
func splitProgram(line string) (program, arguments string) {
	for _, program := range []string{"go run ./cmd/stormwatch ", "stormwatch ", exampleCommand} {
		if arguments, ok := strings.CutPrefix(line, program); ok {
			return program, arguments
		}
	}
	return "", line
}

// execute runs a program, keeps what it prints, and returns its exit status.
func (s *shell) execute(t *testing.T, dir, name string, args ...string) (code int) {
	t.Helper()
	s.output, code = execute(t, dir, nil, name, args...)
	return code
}

// runStormwatch runs this test binary as the command, and returns what it prints and its exit status.
func runStormwatch(t *testing.T, dir string, environment []string, args ...string) (output string, code int) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	return execute(t, dir, append(environment, asCommand+"=yes"), self, args...)
}

// commandTimeout returns how long a documented command may take. The nightly tier allows more time, because it does not shorten the
// commands: one of them runs all tests of the scenarios, and another builds three versions of etcd.
func commandTimeout() time.Duration {
	if testutil.IsNightly() {
		return 20 * time.Minute
	}
	return 5 * time.Minute
}

func execute(t *testing.T, dir string, environment []string, name string, args ...string) (output string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout())
	defer cancel()
	c := exec.CommandContext(ctx, name, args...)
	c.Dir, c.Env = dir, append(os.Environ(), environment...)
	out, err := c.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		require.NoError(t, err, name)
	}
	return string(out), c.ProcessState.ExitCode()
}
