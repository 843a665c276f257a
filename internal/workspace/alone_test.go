package workspace

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/shell"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var (
	traceRE = regexp.MustCompile(`trace of (\S+): (.*)`)
	storyRE = regexp.MustCompile(`(?s)run \d+ failed:\n(.*?)\n +again: ([^\n]*)`)
)

func TestRunOfASearchRepeatsAlone(t *testing.T) {
	if !*patched {
		testutil.Unavailable(t, "the first build takes minutes: use -patched")
	}
	binary := buildPatched(t, "testdata/alone")
	execute := func(test string, env ...string) string {
		command := exec.CommandContext(t.Context(), binary, "-test.v", "-test.run="+shell.TestPattern(test))
		command.Env = append(os.Environ(), env...)
		output, _ := command.CombinedOutput() // some runs fail on purpose, so the exit status is ignored
		return string(output)
	}

	for _, test := range []string{"TestOneMember", "TestThreeMembers"} {
		t.Run(test, func(t *testing.T) {
			search := execute(test)
			traces := traceRE.FindAllStringSubmatch(search, -1)
			require.Greater(t, len(traces), 15, search)
			story := storyRE.FindStringSubmatch(search)
			require.NotNil(t, story, search)

			stories := map[string]string{} // the report of each failed run, keyed by the command that repeats the run
			for _, trace := range traces {
				run := strings.TrimSuffix(trace[1], "-again")
				output := execute(test+"/"+run, "ALONE=1")
				_, output, _ = strings.Cut(output, "/selected\n") // drop the output of the warm-up, which precedes the selected run
				require.Regexp(t, traceRE, output)
				require.Equal(t, strings.Split(traceRE.FindStringSubmatch(output)[2], "; "), strings.Split(trace[2], "; "), trace[1])

				alone := storyRE.FindStringSubmatch(output)
				stories[alone[2]] = alone[1]
			}
			require.Equal(t, strings.Fields(stories[story[2]]), strings.Fields(story[1]))
		})
	}
}

// buildPatched builds the tests in a folder with the patched Go runtime, and returns the path of the test binary. It uses the same build
// flags as testShop, so that both share Go's build cache.
func buildPatched(t *testing.T, folder string) string {
	t.Setenv("CGO_ENABLED", "0")
	dir := writeFiles(t, map[string]string{"go.mod": "module example.com/shop\ngo 1.26.0\n"})
	require.NoError(t, os.CopyFS(dir, os.DirFS(folder)))
	binary := filepath.Join(dir, "shop.test")

	var out strings.Builder
	command := TestCommand{Name: []string{"sw"}, Stdout: &out, Stderr: &out}
	status, err := command.Run(t.Context(), []string{"-C", dir, "-trimpath", "-vet=off", "-c", "-o", binary})
	require.NoError(t, err)
	require.Zero(t, status, out.String())
	require.NotContains(t, out.String(), "without the patches")
	return binary
}
