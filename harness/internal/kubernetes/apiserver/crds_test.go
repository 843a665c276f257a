//go:build unix

package apiserver

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const someCRD = "kind: CustomResourceDefinition\ndescription: |\n  {{ .Name }} is replaced\n"

func TestCRDsAreFoundBehindSymbolicLinks(t *testing.T) {
	bases, config := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bases, "a.yaml"), []byte(someCRD+"---\nkind: Role\n"), 0o600))
	for name, target := range map[string]string{"bases": bases, "loop": config, "broken": "nowhere"} {
		require.NoError(t, os.Symlink(target, filepath.Join(config, name)))
	}
	file := filepath.Join(config, "bases", "a.yaml")
	for _, path := range []string{config, filepath.Dir(file), file} {
		crds, err := readCRDs(path)
		require.NoError(t, err)
		require.Equal(t, []crd{{file, someCRD}}, crds)
	}
	_, err := readCRDs(filepath.Join(config, "broken"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestHelmChartIsRefusedBeforeTheServerStarts(t *testing.T) {
	for name, content := range map[string]string{
		"crds.yaml": "{{- if .Values.crds }}\n" + someCRD + "{{- end }}\n", "Chart.yaml": "name: shop\n",
	} {
		chart := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(chart, name), []byte(content), 0o600))
		_, err := Start(t.Context(), Setup{CRDs: chart, Dir: t.TempDir()})
		require.ErrorContains(t, err, "helm template")
	}
}
