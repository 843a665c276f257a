package repotest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

const quickstart = "docs/quickstart.md"

// initFolderCommand starts the documented commands that run the reader's own program in the folder that "stormwatch init" has created.
const initFolderCommand = "go run . "

// writeEmptyService creates a module without code beside the clone, and returns its folder.
func (s *shell) writeEmptyService(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(s.clone, "..", "shop")
	writeFiles(t, dir, map[string]string{"go.mod": "module example.com/shop\n\ngo 1.26\n"})
	return dir
}

// writeReadersService creates, beside the clone, the service that the commands in the README expect the reader to have. It is the example
// service of the quickstart, before any fix.
func (s *shell) writeReadersService(t *testing.T) {
	t.Helper()
	guide := blocks(t, quickstart)
	watch := guide[slices.IndexFunc(guide, func(b block) bool { return b.language == "go" })]
	writeFiles(t, s.writeEmptyService(t), map[string]string{watch.file(): watch.text})
}

func (s *shell) isInInitFolder() bool {
	_, err := os.Readlink(filepath.Join(s.dir, ".clone"))
	return err == nil
}

// runInInitFolder runs go with some arguments in the folder of stormwatch init, and returns the exit status.
//
// The folder's go.work refers to Stormwatch through the link .clone, and Go would compile Stormwatch again for that new path. To save that
// time outside the nightly tier (-all), the command gets a copy of go.work that names this repository directly, whose packages are in the
// build cache.
func (s *shell) runInInitFolder(t *testing.T, environment, args []string) (code int) {
	t.Helper()
	if !testutil.IsNightly() {
		work, err := os.ReadFile(filepath.Join(s.dir, "go.work"))
		require.NoError(t, err)
		require.Contains(t, string(work), "./.clone")
		writeFiles(t, s.dir, map[string]string{"cached.work": strings.ReplaceAll(string(work), "./.clone", `"`+root+`"`)})
		environment = append(environment, "GOWORK="+filepath.Join(s.dir, "cached.work"))
		if args[0] == "test" {
			args = slices.Insert(args, 1, "-vet=off")
		}
	}
	s.output, code = execute(t, s.dir, environment, "go", args...)
	return code
}
