package repotest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

var (
	// gateNoise matches the lines of "run --against" that depend on the machine: progress messages, and the path of the baseline's build.
	gateNoise = regexp.MustCompile(`(?m)^(\[\d+\] packages compiled|the old build is |.* is still running after ).*\n`)
	// gateFigures matches what may differ between two runs: commits, members, and anything that is counted or timed.
	gateFigures = regexp.MustCompile(`\b[0-9a-f]{12}\b|0x[0-9a-f]+|\d+(\.\d+)*`)
)

// The golden files hold what "run --against" prints to a terminal. With -update, the test rewrites them.
func TestGateOutputsMatchGoldenFiles(t *testing.T) {
	testutil.Long(t)
	g := newGateway(t, strings.NewReplacer())
	g.env = []string{"STORMWATCH_PLAIN=1", "GITHUB_ACTIONS="}
	check := func(name string, status int, scenarios string) {
		got := g.run(status, "go build -o ../../mine ./mine && "+
			"PATH=$PWD/../..:$PATH mine run --against HEAD --workers 1 "+scenarios+" 2>&1")
		got = strings.ReplaceAll(gateNoise.ReplaceAllString(got, ""), g.top, "")

		golden := filepath.Join("testdata", "gate-"+name+".txt")
		if *update {
			require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
		}
		want, err := os.ReadFile(golden)
		require.NoError(t, err)
		assert.Equal(t, gateFigures.ReplaceAllString(string(want), "N"), gateFigures.ReplaceAllString(got, "N"), got)
	}

	g.run(0, commitAll)
	g.editService(strings.NewReplacer("the watch has ended", "the watch has stopped"))
	check("green", 0, "leader-moved hung-leader-disk compacted-while-away registration-lease-lost")

	const (
		loop   = "for _, e := range change.Events"
		panics = "if change.CompactRevision != 0 {\npanic(\"compacted\")\n}\n"
		leaks  = "go func() { select {} }()\n"
		start  = "go func() {\n"
		store  = "values.Store(string(e.Kv.Key), string(e.Kv.Value))"
		ignore = "_ = e.Kv"
	)
	g.editService(strings.NewReplacer(loop, panics+loop, start, leaks+start))
	check("red", 1, "leader-moved hung-leader-disk compacted-while-away")

	// In this case the baseline ignores all watch events, so its runs end before their faults start. The change fixes that, but adds a
	// panic. The comparison cannot tell whether the panic is new, and exits with status 3.
	g.editService(strings.NewReplacer(panics, "", leaks, "", store, ignore))
	g.run(0, commitAll)
	g.editService(strings.NewReplacer(loop, panics+loop, ignore, store))
	check("undecided", 3, "leader-moved compacted-while-away")
}
