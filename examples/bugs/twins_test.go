package bugs_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// showBugs names an environment variable. If it is set, the tests run the buggy code in this process, so that they fail and show their
// output.
const showBugs = "SHOW_BUGS"

// testTwins requires that a test passes with the fixed code, and fails with the bug. The bug runs in a child process, whose output must
// match the pattern failure.
func testTwins(t *testing.T, failure string, test func(t *testing.T, bug bool)) {
	bugTest := "^" + t.Name() + "$/^bug$"

	t.Run("fixed", func(t *testing.T) { test(t, false) })
	t.Run("bug", func(t *testing.T) {
		if os.Getenv(showBugs) != "" {
			test(t, true)
			return
		}

		child := exec.CommandContext(t.Context(), os.Args[0], "-test.timeout=2m", "-test.run="+bugTest)
		child.Env = append(os.Environ(), showBugs+"=1")
		output, err := child.CombinedOutput()
		require.Error(t, err, "the bug is missed:\n%s", output)
		require.Regexp(t, failure, string(output))
	})
}
