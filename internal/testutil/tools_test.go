package testutil

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSampleTool needs a tool that does not exist. TestMissingToolSkipsExceptInCI runs it in a child process, and checks whether it fails.
func TestSampleTool(t *testing.T) {
	if *sample == "tool" {
		require.FileExists(t, NeedTool(t, "no-such-tool", "sh"))
		NeedTool(t, "no-such-tool")
	}
}

func TestMissingToolSkipsExceptInCI(t *testing.T) {
	for ci, fails := range map[string]bool{"": false, "false": false, "true": runtime.GOOS == "linux"} {
		child := sampleCommand(t, "tool", "-test.run=TestSampleTool")
		child.Env = append(child.Env, "CI="+ci)

		output, err := child.CombinedOutput()
		require.Equal(t, fails, err != nil, "CI=%s: %s", ci, output)
		require.Contains(t, string(output), "it needs no-such-tool on the PATH")
	}
}
