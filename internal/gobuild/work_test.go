package gobuild

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWorkSettingsAreReadFromLinesAndBlocks(t *testing.T) {
	const work = `go 1.26.0
// toolchain go1.26.1
toolchain go1.26.2// a comment
// godebug http2client=0
godebug panicnil=1 // not http2server=0
godebug ( // a comment (with parentheses)
	default=go1.21` + "\r" + `
	// tlsrsakex=1
	netdns=go+2
)
use (
	godebug
	./a=b
)
replace (
	lib => ./lib
)
`
	path := filepath.Join(t.TempDir(), "go.work")
	require.NoError(t, os.WriteFile(path, []byte(work), 0o600))

	toolchain, godebug := WorkSettings(path)
	require.Equal(t, "go1.26.2", toolchain)
	require.Equal(t, []Setting{{"panicnil", "1"}, {"default", "go1.21"}, {"netdns", "go+2"}}, godebug)
}
