package shell

import (
	"cmp"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
)

// GoTest returns the go test command that reruns a test from within its module, with the same build tags. A wrapper of go test names
// itself in STORMWATCH_TEST.
func GoTest(name string) string {
	elements := strings.Split(name, "/")
	for i, e := range elements {
		elements[i] = "^" + regexp.QuoteMeta(e) + "$"
	}

	arguments := append(tagFlags(), testPackage(), "-run", strings.Join(elements, "/"), "-count=1")
	command := cmp.Or(os.Getenv("STORMWATCH_TEST"), Line("go", "test"))
	for _, argument := range arguments {
		command += " " + Quote(argument)
	}
	return command
}

// tagFlags returns the flag -tags that this program was built with, if any.
func tagFlags() []string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	for _, s := range info.Settings {
		if s.Key == "-tags" {
			return []string{s.Key, s.Value}
		}
	}
	return nil
}

// testPackage returns the import path of the package whose test is running, from the build information. A tool other than the go command
// may leave it out; then the result is the current directory.
func testPackage() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Path == "" || info.Path == "command-line-arguments" {
		return "."
	}
	return strings.TrimSuffix(info.Path, ".test") // a package main has no such suffix
}
