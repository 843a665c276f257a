//go:build unix

package cli

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// For --keys <(COMMAND), a shell passes a pipe with a name like /dev/fd/63. The run masks the values of loaded keys in the program's
// output, so the *** shows that the keys have reached the run.
func TestPipedKeysReachTheRun(t *testing.T) {
	testutil.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("keys from a pipe need /dev/shm")
	}
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	defer reader.Close()
	_, err = writer.WriteString(`{"/a": "from-the-pipe"}`)
	require.NoError(t, errors.Join(err, writer.Close()))
	r := call(t.Context(), "run", "calm", "--keys", fmt.Sprint("/dev/fd/", reader.Fd()), "--exec", "echo read from-the-pipe # {alpha}")
	require.Contains(t, r.stdout, "it has printed:\nread ***\n", r.stderr)
}
