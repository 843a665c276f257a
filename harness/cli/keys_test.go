package cli

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/keys"
)

// withInput returns a catalogue that reads keys from input as its standard input, and the buffer that receives its standard error.
func withInput(ctx context.Context, input io.Reader) (Catalogue, *bytes.Buffer) {
	cmd, stderr := &cobra.Command{}, &bytes.Buffer{}
	cmd.SetContext(ctx)
	cmd.SetIn(input)
	cmd.SetErr(stderr)
	c := catalogue()
	c.keys = keys.NewLoader(cmd)
	return c, stderr
}

func TestWrittenAndOwnedKeysAreLeftOut(t *testing.T) {
	p := config.Program{Write: []string{"/a={n}"}, Owns: []string{"leader=/l/"}}
	p.Command = "x"
	p.Keys = keys.StandardInput

	// The export has /a=1 with a lease, /b={}, and the lock /l/ff.
	const export = `{"kvs":[{"key":"L2E=","value":"MQ==","lease":7},{"key":"L2I=","value":"e30="},{"key":"L2wvZmY=","lease":255}]}`
	c, stderr := withInput(t.Context(), strings.NewReader(export))
	m, err := c.programCandidate(&p)
	require.NoError(t, err)

	require.Equal(t, `loaded 1 key; left out "/a" (--write sets it), "/l/ff" (another owner's key under --owns)`+"\n", stderr.String())
	require.Equal(t, harness.Facts{{Kind: "key", Name: "/a"}: "5"}, m.Workloads[0].Facts(map[string]string{"/a": "5", "/b": "{}"}))
}

func TestResumedProgramNeedsPipeAgain(t *testing.T) {
	const saved = "--exec x --keys -"
	var s clientSoak
	cmd := &cobra.Command{}
	s.clientFlags.add(cmd, catalogue())
	require.ErrorContains(t, s.inheritClient(cmd, saved), "give --keys again")

	for _, file := range []string{"/dev/fd/63", "keys.json"} {
		require.NoError(t, cmd.Flags().Set("keys", file))
		require.NoError(t, s.inheritClient(cmd, saved))
		require.Equal(t, file, s.client.Program.Keys)
		require.Equal(t, saved, s.params.Manager)
	}
}

func TestWaitForKeysCanBeInterrupted(t *testing.T) {
	silent, writer := io.Pipe()
	defer writer.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c, _ := withInput(ctx, silent)
	_, err := c.programCandidate(&config.Program{Exec: harness.Exec{Command: "x"}, Keys: keys.StandardInput})
	require.EqualError(t, err, "interrupted")
	require.ErrorAs(t, err, new(incompleteError))
}
