package config

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExampleFilesDescribeTheirPrograms(t *testing.T) {
	for _, folder := range []string{"programs", "kubernetes"} {
		files, err := filepath.Glob(filepath.Join("../../../../examples", folder, "*.yaml"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			f, err := Read(file)
			require.NoError(t, err)
			require.Equal(t, strings.TrimSuffix(filepath.Base(file), ".yaml"), f.Program.Name)
			require.Equal(t, folder == "kubernetes", f.Program.Kubernetes, file)
			require.NotEmpty(t, f.Program.Command, file)
			output, err := exec.Command("sh", "-n", "-c", f.Program.Command).CombinedOutput()
			require.NoError(t, err, "%s: %s", file, output)
		}
	}
}
