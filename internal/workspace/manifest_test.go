package workspace

import (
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
	m, err := parseManifest("work", "go.work", []byte(work))
	require.NoError(t, err)

	var settings []string
	for _, s := range m.Godebug {
		settings = append(settings, s.Key+"="+s.Value)
	}
	require.Equal(t, "go1.26.2", m.Toolchain)
	require.Equal(t, []string{"panicnil=1", "default=go1.21", "netdns=go+2"}, settings)
	require.Equal(t, []string{"godebug", "./a=b"}, m.Use)
}
