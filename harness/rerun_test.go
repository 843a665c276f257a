package harness_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
)

// recordingTB is a testing.TB that records an error instead of failing.
type recordingTB struct {
	testing.TB
	output string
}

func (t *recordingTB) Errorf(format string, args ...any) { t.output += fmt.Sprintf(format, args...) }

// rerunCommand returns the command that a failed run in this test prints for running it again.
func rerunCommand(t *testing.T) string {
	d := &recordingTB{TB: t}
	harness.Run(d, embedded.Engine{}, harness.Scenario{Name: "never-run"}, harness.Candidate{Name: "none"}, harness.Options{})
	_, command, found := strings.Cut(d.output, "\n  again: ")
	require.True(t, found, d.output)
	return command
}

func TestRunPrintsRerunCommand(t *testing.T) {
	const pkg = "github.com/stormwatch/stormwatch/harness"
	require.Equal(t, "go test "+pkg+" -run '^TestRunPrintsRerunCommand$' -count=1", rerunCommand(t))
	t.Run("it's (so)", func(t *testing.T) {
		t.Run("twice", func(t *testing.T) {})
		t.Run("twice", func(t *testing.T) {
			require.Equal(t, "go test "+pkg+` -run '^TestRunPrintsRerunCommand$/^it'\''s_\(so\)$/^twice#01$' -count=1`,
				rerunCommand(t))
			pattern := strings.Split(`^TestRunPrintsRerunCommand$/^it's_\(so\)$/^twice#01$`, "/")
			for i, element := range strings.Split(t.Name(), "/") {
				require.Regexp(t, regexp.MustCompile(pattern[i]), element)
			}
		})
	})
	t.Run("the command includes GO_FAILPOINTS if that is set", func(t *testing.T) {
		t.Setenv("GO_FAILPOINTS", "stormwatch/alpha/m1/wal-save=return(100)")
		require.True(t, strings.HasPrefix(rerunCommand(t),
			"GO_FAILPOINTS='stormwatch/alpha/m1/wal-save=return(100)' go test "+pkg+" -run "))
	})
}
