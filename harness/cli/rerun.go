package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// rerunCommand returns the command that repeats a run. words select what to run, such as "run" and "leader-moved".
func rerunCommand(s runner.Spec, words ...string) string {
	engine, workload := s.Engine.Args(), []string{"--workload", s.Workload}
	if s.Client.HasFile() && s.Engine.Kind == runner.Embedded {
		engine = nil
	}
	if s.Client.Implied.Workload {
		workload = nil
	}
	seed := []string{"--seed", strconv.FormatUint(s.Seed, 10)}
	return commandLine(s, slices.Concat(words, engine, clientArgs(s.Client, words), workload, seed)...)
}

// clientArgs returns the flags that select client in a command that begins with words and runs in the current folder. The flags depend on
// whether that command would pick up the folder's stormwatch.yaml by itself.
func clientArgs(client runner.Client, words []string) []string {
	args := client.Args()
	switch {
	case slices.Index(words, "replay") == 0: // replay never picks up stormwatch.yaml, so it needs all the flags
	case client.Implied.File:
		return args[2:] // without --file and its value
	case client.Program != nil && !client.HasFile() && hasDefaultFile():
		return append(args, "--file", "")
	}
	return args
}

// commandLine returns a shell command that runs this program with words. It appends --brief and --within as the spec requires.
func commandLine(s runner.Spec, words ...string) string {
	words = append(selfCommand(), words...)
	if s.Brief {
		words = append(words, "--brief")
	}
	if limits := (withinFlag{s.Within}); !s.Client.Implied.Within {
		words = append(words, limits.args()...)
	}
	return shell.Line(words...)
}

// programName returns the name that the command uses for itself in its messages.
func programName() string {
	return strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
}

// selfCommand returns the first words of a command line that runs this program again in the same directory. They depend on how it was
// started: by go run, by name through PATH, or by the path of a file.
func selfCommand() []string {
	self, err := os.Executable()
	if err != nil {
		return []string{os.Args[0]}
	}
	return selfCommandFor(os.Args[0], self, mainPackage())
}

// mainPackage returns the import path of this program, or "" if a tool other than the go command built it.
func mainPackage() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	return info.Path
}

// selfCommandFor does the work of selfCommand. invoked is the program's first argument, self the path of its file, and path the import
// path of its main package.
func selfCommandFor(invoked, self, path string) []string {
	if runner.GoRunPath.MatchString(self) {
		// A test binary has the same kind of path. No command can start a test binary again, so name the package under test instead.
		path = strings.TrimSuffix(path, ".test")
		if path == "" || path == "command-line-arguments" { // built from a list of files, as in go run main.go
			path = "."
		}
		return []string{"go", "run", path}
	}
	if found, err := exec.LookPath(filepath.Base(self)); err == nil && sameFile(found, self) {
		return []string{filepath.Base(self)}
	}
	return []string{invoked}
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
