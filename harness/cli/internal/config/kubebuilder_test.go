package config

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
)

func TestKubebuilderProjectGetsDefaults(t *testing.T) {
	t.Setenv("ENABLE_WEBHOOKS", "")
	t.Chdir(t.TempDir())
	crd := &fstest.MapFile{Data: []byte("kind: CustomResourceDefinition\n")}
	require.NoError(t, os.CopyFS(".", fstest.MapFS{
		"full/PROJECT":                  {},
		"full/config/crd/bases/a.yaml":  crd,
		"bare/PROJECT":                  {},
		"other/config/crd/bases/a.yaml": crd,
	}))

	on := map[string]string{"ENABLE_WEBHOOKS": "true"}
	for name, c := range map[string]struct {
		given          harness.Exec
		crds, webhooks string
	}{
		"a Kubebuilder project gets its CRD folder and has webhooks disabled": {
			harness.Exec{Kubernetes: true, Dir: "full"}, "config/crd/bases", "false",
		},
		"a project without a CRD folder only has webhooks disabled": {harness.Exec{Kubernetes: true, Dir: "bare"}, "", "false"},
		"the user's own CRD folder and webhook setting are kept": {
			harness.Exec{Kubernetes: true, Dir: "full", CRDs: "mine", Env: on}, "mine", "true",
		},
		"a folder without a PROJECT file gets no defaults":        {harness.Exec{Kubernetes: true, Dir: "other"}, "", ""},
		"a program that does not use Kubernetes gets no defaults": {harness.Exec{Dir: "full"}, "", ""},
	} {
		p, _ := Program{Exec: c.given}.WithProjectDefaults()
		require.Equal(t, c.crds, p.CRDs, name)
		require.Equal(t, c.webhooks, p.Env["ENABLE_WEBHOOKS"], name)
	}

	t.Setenv("ENABLE_WEBHOOKS", "true")
	_, flags := Program{Exec: harness.Exec{Kubernetes: true, Dir: "full"}}.WithProjectDefaults()
	require.Equal(t, []string{"--crds", "full/config/crd/bases"}, flags)
}
