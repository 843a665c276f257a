package promises

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const trackRecord = "../README.md"

// failsInChild runs the test in a child process, and requires it to fail with output that matches each pattern. If the flag -run names the
// test, as it does in the child, failsInChild only returns false.
func failsInChild(t *testing.T, patterns ...string) bool {
	t.Helper()
	if strings.Contains(flag.Lookup("test.run").Value.String(), t.Name()) {
		return false
	}

	page, err := os.ReadFile(trackRecord)
	require.NoError(t, err)
	if !strings.Contains(string(page), "`promises "+t.Name()+"`") {
		t.Errorf("%s has no command for this finding", trackRecord)
	}

	child := exec.CommandContext(t.Context(), os.Args[0], "-test.timeout=2m", "-test.run=^"+t.Name()+"$")
	output, err := child.CombinedOutput()
	require.Error(t, err, "the finding no longer holds: update this test and %s", trackRecord)
	require.Contains(t, string(output), "--- FAIL: "+t.Name())
	for _, pattern := range patterns {
		require.Regexp(t, pattern, string(output), "the test fails in another way")
	}
	return true
}
