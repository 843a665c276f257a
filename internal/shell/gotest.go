package shell

import (
	"cmp"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
)

// GoTest returns the go test command that reruns a test from within its module, with the same build flags. If a wrapper such as stormwatch
// test has set STORMWATCH_TEST, that command takes the place of go test.
func GoTest(name string) string {
	command := cmp.Or(os.Getenv("STORMWATCH_TEST"), Line("go", "test"))
	arguments := append(buildFlags(Split(command)), testPackage(), "-run", TestPattern(name), "-count=1")
	for _, argument := range arguments {
		command += " " + Quote(argument)
	}
	return command
}

// TestPattern returns the value of the flag -run that selects one test.
func TestPattern(name string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}

// buildFlags returns the flags that this program was built with and that can change a test's result. It leaves out those that command
// already has.
func buildFlags(command []string) (flags []string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	for _, s := range info.Settings {
		if slices.Contains(command, s.Key) {
			continue
		}
		switch s.Key {
		case "-tags", "-ldflags", "-gcflags":
			flags = append(flags, s.Key, s.Value)
		case "-race":
			flags = append(flags, s.Key)
		}
	}
	return flags
}

// testPackage returns the import path of the package whose test is running, from the build information. A tool other than the go command
// may leave it out; then the result is the current directory.
func testPackage() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Path == "" || info.Path == "command-line-arguments" {
		return "."
	}
	return strings.TrimSuffix(info.Path, ".test") // the path of a test binary ends in .test, except for a main package
}
