package cli

import (
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// endIfStalled ends the test with [testutil.Stalled] if a run of the command was not judged because of a scheduling delay on this machine.
func endIfStalled(t *testing.T, c callResult) {
	t.Helper()
	if c.code != exitNotJudged {
		return
	}

	for line := range strings.Lines(c.stdout + c.stderr) {
		repeated := strings.Contains(line, "is run again")
		if strings.Contains(line, "the machine stalled") && !repeated {
			testutil.Stalled(t, strings.TrimSpace(line))
		}
	}
}
