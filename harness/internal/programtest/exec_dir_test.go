//go:build unix

package programtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
)

func TestFolderAndLogSurviveARestart(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	e := program("count")
	e.Env = map[string]string{"DB_PASSWORD": "hunter22"}
	e.Files = map[string]string{"bin/start": "#!/bin/sh\nprintf x >> {dir}/starts; echo $(cat {dir}/starts) $DB_PASSWORD in {dir} >&2\n" +
		"mkdir -p {dir}/closed/sub; chmod 0 {dir}/closed\n" + e.Command}
	e.Command = "exec {dir}/bin/start"
	s := harness.Scenario{Name: "a-test", Clusters: []harness.Spec{{Name: "alpha", Members: 1}}, Body: func(w *harness.World) {
		w.StartManager()
		w.Inject(fault.KillManager(1)).Heal()
	}}
	timing, logs := bound.Compressed(), ""
	r := realtime.Repeat(t, func(*realtime.Attempt) *harness.Result {
		logs = t.TempDir()
		return harness.Execute(t.Context(), embedded.Engine{}, s, e.Candidate(), harness.Options{Timing: &timing, Seed: 3, Logs: logs})
	})
	require.Equal(t, record.Passed, r.Outcome, r)

	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join(logs, "a-test-embedded-seed3", name))
		require.NoError(t, err)
		return string(content)
	}
	require.Contains(t, read("alpha-m1.log"), "became leader")
	output := read("program-1.log")
	require.Contains(t, output, "\nx *** in ")
	_, rest, restarted := strings.Cut(output, "\nxx *** in ")
	require.True(t, restarted, output)
	dir, _, _ := strings.Cut(rest, "\n")
	require.NoFileExists(t, filepath.Join(dir, "starts"))
}
