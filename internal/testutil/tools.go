package testutil

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
)

// IsCI reports whether the tests run in CI, where a test that cannot run must not go unnoticed. .ci/run and GitHub set the variable CI.
func IsCI() bool {
	value := os.Getenv("CI")
	return value != "" && value != "false" && value != "0"
}

// NeedTool returns the path of a program, under the first of its names that is on the PATH. If there is none, it skips the test. In CI
// on Linux it fails the test instead, so .ci/run must install the program.
func NeedTool(t testing.TB, names ...string) string {
	t.Helper()
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}

	reason := "it needs " + strings.Join(names, " or ") + " on the PATH"
	if IsCI() && runtime.GOOS == "linux" {
		t.Fatal("not run in CI:", reason)
	}
	t.Skip(reason)
	return ""
}
