package repotest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// interruptingGo stands in for the go command. Its build creates a temporary folder, as a real build does, and then interrupts its caller.
const interruptingGo = `#!/bin/sh
[ "$1" = build ] || PATH=${PATH#*:} exec go "$@"
mkdir "${GOTMPDIR:-$TMPDIR}/go-build1"
kill -INT $PPID
exec sleep 600
`

func TestInterruptedBaselineLeavesNoFolder(t *testing.T) {
	testutil.Long(t)
	g := newGateway(t, strings.NewReplacer())
	g.env = []string{"STORMWATCH_PLAIN=1", "GITHUB_ACTIONS=", "TOP=" + g.top}
	writeFiles(t, g.top, map[string]string{"bin/go": interruptingGo})
	g.run(0, `go build -o "$TOP/mine" ./mine && chmod +x "$TOP/bin/go" && mkdir "$TOP/left"`)

	output := g.run(3, `export GOCACHE=$(go env GOCACHE); export PATH="$TOP/bin:$PATH" TMPDIR="$TOP/left" XDG_CACHE_HOME="$TOP/left"
		"$TOP/mine" run --against HEAD leader-killed 2>&1`)
	require.Contains(t, output, "interrupted")
	require.Empty(t, g.run(0, `find "$TOP/left" -name 'go-build*' -o -name 'checkout*'`))
}
