package cli

import (
	"fmt"
	"html"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

var verdictLine = regexp.MustCompile(`<p id="verdict" [^>]*>(.*)</p>`)

// verdictOf returns the first line of an HTML report.
func verdictOf(t *testing.T, file string) string {
	t.Helper()
	match := regexp.MustCompile("<header>\n" + verdictLine.String()).FindStringSubmatch(readText(t, file))
	require.NotNil(t, match)
	return html.UnescapeString(match[1])
}

func TestReportBeginsWithTheExitStatus(t *testing.T) {
	testutil.Long(t)
	failing := []string{"run", "hung-leader", "--manager", "watching"}
	for name, c := range map[string]struct {
		old  string
		args []string
		want string
	}{
		"a pass":    {args: []string{"run", "calm"}, want: `^Passed .*: no run failed\.$`},
		"a failure": {args: failing, want: `^FAILED .*: stale-watch: `},
		"known":     {args: append(failing, "--known", "known.txt"), want: `^Passed .*: no failure is new`},
		"old":       {oldRunsAsUsual, append(failing, "--against", "old"), `^Passed .*: no failure is new`},
		"undecided": {oldIsNotJudged, append(failing, "--against", "old"), `^Undecided .*not judged`},
		"a soak that tests nothing": {
			oldRunsAsUsual, []string{"soak", "--manager", "dying", "--seeds", "3-4", "--against", "old"}, `^Undecided .*nothing was tested`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			writeOldBuild(t, c.old)
			require.NoError(t, os.WriteFile("known.txt", []byte("stale-watch\n"), 0o600))
			got := call(t.Context(), append(c.args, "--report", "runs.html")...)
			require.Regexp(t, c.want, verdictOf(t, "runs.html"), got.stderr)
			require.Contains(t, verdictOf(t, "runs.html"), fmt.Sprintf("(exit status %d)", got.code))
		})
	}
}

func TestReportCountsAnUnwritableOutput(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Chdir(t.TempDir())
	code := Execute(t.Context(), catalogue(), []string{"run", "calm", "--report", "runs.html"}, &testutil.FullDisk{}, t.Output())
	require.Equal(t, exitNotJudged, code)
	require.Equal(t, "Undecided (exit status 3): disk full.", verdictOf(t, "runs.html"))
}
