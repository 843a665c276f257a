package config

import (
	"maps"
	"os"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
)

// The conventions of a project that kubebuilder or the Operator SDK has made.
const (
	projectFile      = "PROJECT"
	projectCRDs      = "config/crd/bases"
	webhooksVariable = "ENABLE_WEBHOOKS"
)

// IsKubebuilder reports whether the program is a controller that runs in the root of a kubebuilder project.
func (p Program) IsKubebuilder() bool {
	if !p.Kubernetes {
		return false
	}

	info, err := os.Stat(p.Path(projectFile))
	return err == nil && info.Mode().IsRegular()
}

// WithProjectDefaults returns the program with the defaults for a kubebuilder project applied, and the flags that those defaults correspond
// to. It sets the CRD directory, and turns webhooks off because the controller would exit without their certificates. Settings that the
// user has given are kept.
func (p Program) WithProjectDefaults() (_ Program, flags []string) {
	if !p.IsKubebuilder() {
		return p, nil
	}

	if p.CRDs == "" && len(apiserver.CRDFiles(p.Path(projectCRDs))) > 0 {
		p.CRDs = projectCRDs
		flags = append(flags, "--crds", p.Path(projectCRDs))
	}

	_, given := p.Env[webhooksVariable]
	if !given && os.Getenv(webhooksVariable) == "" {
		env := map[string]string{webhooksVariable: "false"}
		maps.Copy(env, p.Env)
		p.Env = env
		flags = append(flags, "--env", webhooksVariable+"=false")
	}

	return p, flags
}
