package terminal

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

func TestEachKindOfWarningIsPrintedOnce(t *testing.T) {
	var out strings.Builder
	p := NewProgress(&out, 2)
	for _, warning := range []string{"long lease: /a", "long lease: /b", "untested lease: /c"} {
		p.Notify("a run", runner.WarningPrefix+warning)
	}
	require.Equal(t, "warning: long lease: /a\nwarning: untested lease: /c\n", out.String())
}

func TestSlowRunIsReportedUntilItEnds(t *testing.T) {
	for engine, want := range map[runner.EngineKind]string{
		runner.Virtual:  "slow is still running after 30s\nslow is still running after 1m0s\n",
		runner.Embedded: "",
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			p := NewProgress(&out, 2)
			p.Engine = engine
			endQuick := p.Begin("quick")
			endSlow := p.Begin("slow")

			// In virtual time, the quick run ends before its first report is due, and the slow run after its second.
			time.Sleep(time.Second)
			endQuick()
			time.Sleep(time.Minute)
			endSlow()
			time.Sleep(time.Hour) // a run that has ended must not be reported again

			p.mu.Lock()
			defer p.mu.Unlock()
			require.Equal(t, want, out.String())
		})
	}
}
