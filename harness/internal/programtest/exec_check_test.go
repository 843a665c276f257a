//go:build unix

package programtest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestCheckCommandGetsTheControlEndpoints(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	var endpoint string
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) {
		endpoint = w.Cluster("alpha").Members()[0].Endpoint()
		w.StartManager()
	}}
	file, e := filepath.Join(t.TempDir(), "endpoints"), program("count")
	e.Check, e.Env = "echo {alpha} >$FILE", map[string]string{"FILE": file}
	r := runCompressed(t, s, e)
	require.Contains(t, fmt.Sprint(r.Verdicts), "end state passed", r)
	given, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, endpoint+"\n", string(given))
}

func TestCheckCommandRunsForAController(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	s := harness.Scenario{Name: "a-test", Clusters: oneMember, Body: func(w *harness.World) { w.StartManager() }}
	file := filepath.Join(t.TempDir(), "checked")
	controller := fakeController(t, modeExit, "")
	controller.Check = `touch "$FILE"`
	controller.Env = map[string]string{"FILE": file}

	r := runCompressed(t, s, controller)
	require.FileExists(t, file, r)
}
