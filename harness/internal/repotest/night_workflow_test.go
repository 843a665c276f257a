package repotest_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// installingStep matches a Makefile target whose recipe runs the script examples/programs/install.
var installingStep = regexp.MustCompile(`(?m)^([a-z-]+):.*\n(?:\t.*\n)*\texamples/programs/install$`)

// The script examples/programs/install needs root, and the documented results of the programs that it installs hold for their versions in
// Debian 12. So each step that runs the script must run in a Debian 12 container.
func TestWorkflowRunsProgramsOnDebian(t *testing.T) {
	makefile, err := os.ReadFile("../../../.ci/night.mk")
	require.NoError(t, err)
	var steps []string
	for _, match := range installingStep.FindAllStringSubmatch(string(makefile), -1) {
		steps = append(steps, match[1])
	}
	require.NotEmpty(t, steps)

	text, err := os.ReadFile("../../../.github/workflows/slow-tests.yaml")
	require.NoError(t, err)
	var workflow struct {
		Jobs map[string]struct {
			Container struct{ Image string }
			Strategy  struct {
				Matrix struct {
					Step    any // a list or an expression
					Exclude []struct{ Step string }
				}
			}
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &workflow))

	debian := workflow.Jobs["debian"]
	require.Equal(t, "debian:12", debian.Container.Image)
	require.ElementsMatch(t, steps, debian.Strategy.Matrix.Step)

	var excluded []string
	for _, entry := range workflow.Jobs["step"].Strategy.Matrix.Exclude {
		excluded = append(excluded, entry.Step)
	}
	require.ElementsMatch(t, steps, excluded, "each step runs in exactly one job")
}
