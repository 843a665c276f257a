package shell

import (
	"regexp"
	"runtime/debug"
	"strings"
)

// GoTest returns the go test command that reruns a test from within its module.
func GoTest(name string) string {
	elements := strings.Split(name, "/")
	for i, e := range elements {
		elements[i] = "^" + regexp.QuoteMeta(e) + "$"
	}
	return Line("go", "test", testPackage(), "-run", strings.Join(elements, "/"), "-count=1")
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
