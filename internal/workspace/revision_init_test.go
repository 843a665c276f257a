//go:build unix

package workspace

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The uncommitted change fills in the adapter, and adds a replace directive for the service's library. The baseline's build must have the
// new adapter, but the old library. It must also ignore the same directive in a go.work that lies above both the repository and the
// checkout of the baseline.
func TestOldBuildOfInitsFolderHasTheOldService(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	serveLibrary(t)

	for name, leftOut := range map[string]string{
		"builds the old service with the new adapter when the commit has only init's skeleton":    "",
		"builds the old service with the new adapter when the commit lacks the folder stormwatch": "':!stormwatch'",
	} {
		t.Run(name, func(t *testing.T) {
			top := t.TempDir()
			shop := filepath.Join(top, "shop")
			runInit := func() { require.NoError(t, Init(t.Context(), shop, "../sw", "", io.Discard)) }
			runShell(t, top, layout+fromLibrary+"depend .. v1.1.0; cd ..; mv own ..")
			runInit()
			runShell(t, shop, "git add . "+leftOut+`; git commit -qm base
				go mod edit -replace example.com/lib=example.com/lib@v1.2.0
				rm stormwatch/main.go; mv ../own/mine/main.go stormwatch`)
			runInit()
			runShell(t, top, "mkdir copy; go work init shop; go work edit -replace example.com/lib=example.com/lib@v1.2.0")

			t.Chdir(filepath.Join(shop, "stormwatch"))
			commit, err := ResolveRevision(t.Context(), "HEAD")
			require.NoError(t, err)
			goCmd, _, err := Program{Main: "example.com/shop/stormwatch"}.Checkout(t.Context(), commit, filepath.Join(top, "copy"))
			require.NoError(t, err)
			built := filepath.Join(top, "old")
			_, err = goCmd.Run(t.Context(), "build", "-o", built, "example.com/shop/stormwatch")
			require.NoError(t, err)
			require.Equal(t, "today v1.1.0", runShell(t, top, built))
		})
	}
}
