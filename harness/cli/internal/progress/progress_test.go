package progress

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
)

func TestEachKindOfWarningIsPrintedOnce(t *testing.T) {
	var out strings.Builder
	p := New(&out, 2)
	for _, warning := range []string{"long lease: /a", "long lease: /b", "untested lease: /c"} {
		p.Notify("a run", runner.Warns+warning)
	}
	require.Equal(t, "warning: long lease: /a\nwarning: untested lease: /c\n", out.String())
}
