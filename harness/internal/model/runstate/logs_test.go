package runstate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/internal/redact"
)

func read(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(content)
}

func TestRepeatedRunGetsANewFolder(t *testing.T) {
	parent := t.TempDir()
	for _, line := range []string{"first hunter22", "second"} {
		f, err := CreateLogFolder(parent, "../a b", "process 3.5", 7, redact.SecretsOf("--password hunter22"))
		require.NoError(t, err)
		f.Lines("program-1")(line)
		require.NoError(t, f.Close())
		f.Lines("program-1")("too late")
	}
	require.Equal(t, "first ***\n", read(t, parent, "__a_b-process_3.5-seed7", "program-1.log"))
	require.Equal(t, "second\n", read(t, parent, "__a_b-process_3.5-seed7.2", "program-1.log"))
}

func TestCloseReportsAnIncompleteLog(t *testing.T) {
	f, err := CreateLogFolder(t.TempDir(), "s", "e", 1, redact.Secrets{})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(f.path, "a.log"), []byte("mine"), 0o600))
	f.Lines("a")("line")
	require.ErrorIs(t, f.Close(), os.ErrExist)
	require.Equal(t, "mine", read(t, f.path, "a.log"))
}

func TestEachMemberHasItsOwnLog(t *testing.T) {
	f, err := CreateLogFolder(t.TempDir(), "s", "e", 1, redact.Secrets{})
	require.NoError(t, err)
	log := f.Members(zap.NewNop().Named("my.test"), "alpha")
	log.Named("m1").Named("raft").With(zap.Int("term", 2)).Info("elected")
	log.Named("m2").Warn("slow", OriginalLog([]byte("as printed")))
	require.NoError(t, f.Close())
	require.Contains(t, read(t, f.path, "alpha-m1.log"), `"logger":"raft","msg":"elected","term":2}`)
	require.Equal(t, "as printed\n", read(t, f.path, "alpha-m2.log"))
}
