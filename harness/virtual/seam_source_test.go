package virtual

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The harness uses private names of etcd and gRPC through go:linkname, and the linker does not check their types. So this test checks in
// their source that the declarations have not changed.
func TestPrivateNamesKeepTheirDeclarations(t *testing.T) {
	for path, declarations := range map[string][]string{
		"go.etcd.io/etcd/client/v3":            {`valCtxCh += make\(chan struct\{\}\)`},
		"go.etcd.io/etcd/server/v3/etcdserver": {`"` + publishFailedMessage + `"`},
		"go.etcd.io/etcd/server/v3/storage/mvcc": {
			`watchResyncPeriod += 100 \* time.Millisecond`,
			`maxWatchersPerSync += \d+\s`,
			`restoreChunkKeys += \d+\s`,
			`\*watchableStore\) syncWatchers\(\) int \{`,
		},
		"google.golang.org/grpc": {
			`globalDialOptions +\[\]DialOption\s`,
			`globalPerTargetDialOptions +\[\]perTargetDialOption\s`,
			`perTargetDialOption interface \{(\s*//.*)*\s*DialOptionForTarget\(\w+ url.URL\) DialOption\s*\}`,
			`func newDisableGlobalDialOptions\(\) DialOption \{`,
		},
	} {
		source := packageSource(t, path)
		for _, declaration := range declarations {
			assert.True(t, regexp.MustCompile(declaration).Match(source), "nothing in %s matches %s", path, declaration)
		}
	}
}

// packageSource returns the source of a package, without its tests.
func packageSource(t *testing.T, path string) (source []byte) {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), "go", "list", "-find", "-f", `{{println .Dir}}{{join .GoFiles " "}}`, path).Output()
	require.NoError(t, err, path)

	dir, files, _ := strings.Cut(string(output), "\n")
	for name := range strings.FieldsSeq(files) {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		source = append(source, text...)
	}
	return source
}
