package apiserver

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFindPrefersNewestAPIServer(t *testing.T) {
	t.Setenv("KUBEBUILDER_ASSETS", "")
	dir := t.TempDir()
	for _, version := range []string{"1.10.0", "1.9.11", "1.10.3", "latest"} {
		folder := filepath.Join(dir, "bin", "k8s", version+"-linux-amd64")
		require.NoError(t, os.MkdirAll(folder, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(folder, binary), nil, 0o700))
	}
	found, err := Find(dir, "")
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "bin", "k8s", "1.10.3-linux-amd64", binary), found)
}
