package repotest

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// kubernetesGuide is a page whose commands need a Kubernetes API server, so only TestAControllerFailsUntilFixed runs them.
const kubernetesGuide = "examples/kubernetes/README.md"

var controller = flag.String("controller", "", "the binary of examples/kubernetes/controller; $KUBEBUILDER_ASSETS must have kube-apiserver")

func TestAControllerFailsUntilFixed(t *testing.T) {
	if *controller == "" {
		testutil.Unavailable(t, "make test-kubernetes builds the controller and an API server")
	}
	project := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(project, "bin"), 0o755))
	require.NoError(t, os.Symlink(*controller, filepath.Join(project, "bin", "manager")))
	page := blocks(t, kubernetesGuide)
	commands := page[0].commands()
	_, arguments := splitProgram(commands[len(commands)-1].text)

	output, code := runStormwatch(t, project, nil, shellWords(arguments)...)
	require.Equal(t, 1, code, output)
	page[slices.IndexFunc(page, func(b block) bool { return b.label == labelPrints })].requirePrinted(t, output)

	fixed := strings.Replace(arguments, "--leader-elect", "--leader-elect --fenced", 1)
	output, code = runStormwatch(t, project, nil, shellWords(fixed+" owner-suspended")...)
	require.Zero(t, code, output)
}
