package apiserver

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"
)

// binary is the file name of the API server.
const binary = "kube-apiserver"

// Find returns the absolute path of kube-apiserver. If named is set, that file is used, relative to dir. Otherwise Find searches
// KUBEBUILDER_ASSETS or, if that is unset, dir/bin/k8s, and then the PATH.
func Find(dir, named string) (string, error) {
	if named != "" {
		if !filepath.IsAbs(named) {
			named = filepath.Join(dir, named)
		}
		file, err := exec.LookPath(named)
		if err != nil {
			return "", fmt.Errorf("--%s: %w", binary, err)
		}
		return filepath.Abs(file)
	}
	places, _ := filepath.Glob(filepath.Join(dir, "bin", "k8s", "*", binary))                // where the Makefile of kubebuilder puts it
	slices.SortFunc(places, func(a, b string) int { return version(b).Compare(version(a)) }) // the newest first
	if assets := os.Getenv("KUBEBUILDER_ASSETS"); assets != "" {
		places = []string{filepath.Join(assets, binary)}
	}
	for _, place := range append(places, binary) {
		if file, err := exec.LookPath(place); err == nil {
			return filepath.Abs(file)
		}
	}
	return "", errors.New("there is no kube-apiserver: it was not found in KUBEBUILDER_ASSETS, " +
		"bin/k8s or PATH.\n" +
		"Get one with\n  go install sigs.k8s.io/controller-runtime/tools/setup-envtest@latest\n  export " +
		"KUBEBUILDER_ASSETS=$(setup-envtest use -p path)\n" +
		"or build one in a clone of Stormwatch with\n  cd examples/kubernetes && go build -o ~/go/bin/" + binary + " ./apiserver\n" +
		"and name it with --" + binary)
}

// version returns the version of a binary that setup-envtest has installed, from the name of its folder, such as 1.36.2-linux-amd64.
func version(place string) semver.Version {
	folder, _, _ := strings.Cut(filepath.Base(filepath.Dir(place)), "-")
	if v, err := semver.NewVersion(folder); err == nil {
		return *v
	}
	return semver.Version{} // an unknown version counts as the oldest
}
