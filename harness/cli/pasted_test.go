package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInputErrorsAreShortAndNameInvisibleCauses(t *testing.T) {
	long := strings.Repeat("x", 20_000)
	const keys = "run --exec true --keys"
	for _, c := range []struct{ command, content, want string }{
		{"run --known", long, "names no failure"},
		{"run --known", long + ": freshness", "no scenario is called"},
		{"run --known", "\u200bfreshness\nwrong", `"wrong" names no failure`},
		{"run --file", "exec: app {alpha}\nowns: " + long, "want a name and a key prefix"},
		{"report", `{"format":"` + long + `"}`, "its format is"},
		{"report", "\x1b[1;39m{}", "colour code"},
		{keys, "{\"/a\":\"1\"}\n{\"/b\":\u00a0\"1\"}", "it has a no-break space"},
		{keys, "{\"/\x1b[31ma\":\"1\"}", "line 1: it has a terminal's colour code"},
		{"try", "\x1b[32muntil\x1b[0m 9s\u00a0# why\nwrong", "input: line 2: no fault"},
		{"try", "Kill\u200b(alpha/leader)", "line 1: it has an invisible character (U+200B)"},
	} {
		t.Run(c.want, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "input")
			require.NoError(t, os.WriteFile(file, []byte(c.content), 0o600))

			got := call(t.Context(), append(strings.Fields(c.command), file)...)
			require.Less(t, len(got.stderr), 1500)
			require.Contains(t, got.stderr, c.want)
			require.Equal(t, exitUsage, got.code)
		})
	}
}
