package workspace

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

var patched = flag.Bool("patched", false, "also run the tests that build etcd with the patched runtime")

// twinTest is the source of a test that testShop puts into two packages, which go test runs at the same time.
const twinTest = `

import (
	"math/rand"
	"os"
	"testing"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

func TestTwin(t *testing.T) {
	for range 100 {
		etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			dir, err := os.MkdirTemp("", "")
			if err != nil {
				t.Fatal(err)
			}
			defer os.Remove(dir)
			t.Log("seeded", rand.Int(), "unique", dir, "unique", t.TempDir())
		}, etcdtest.Options{Members: 1})
	}
	t.Log("unique", rand.Int())
}
`

// testShop runs "stormwatch test" on a module with two packages. It uses the same build flags as make test-replay, so that both share Go's
// build cache.
func testShop(t *testing.T, args ...string) (status int, output string) {
	if !*patched {
		testutil.Unavailable(t, "the first build takes minutes: use -patched")
	}
	t.Setenv("CGO_ENABLED", "0")
	dir := writeFiles(t, map[string]string{
		"go.mod":                         "module example.com/shop\ngo 1.26.0\n",
		"cart/cart.go":                   "package cart\nconst source string = 0 // it compiles only if it is replaced\n",
		"cart/_stormwatch/twin_test.go":  "package cart" + twinTest,
		"stock/_stormwatch/twin_test.go": "package stock" + twinTest,
	})
	require.NoError(t, os.CopyFS(filepath.Join(dir, "cart", layerFolder), os.DirFS("testdata/layer")))

	var out strings.Builder
	command := TestCommand{Name: []string{"sw"}, Stdout: &out, Stderr: &out}
	status, err := command.Run(t.Context(), append([]string{"-C", dir, "-trimpath", "-vet=off", "-count=1", "-v"}, args...))
	require.NoError(t, err)
	require.NotContains(t, out.String(), "without the patches")
	return status, out.String()
}

func TestTwoPackagesPassOnThePatchedRuntime(t *testing.T) {
	status, output := testShop(t, "-p=2", "-skip=TestSpin", "./...")
	require.Zero(t, status, output)
	require.Contains(t, output, "5 runs passed")

	distinct := func(label string) int {
		all := regexp.MustCompile(label+` \S+`).FindAllString(output, -1)
		slices.Sort(all)
		return len(slices.Compact(all))
	}
	require.Equal(t, 1, distinct("seeded"))
	require.Equal(t, 2*201, distinct("unique"))
}

func TestSpinIsNamedOnThePatchedRuntime(t *testing.T) {
	status, output := testShop(t, "-run=TestSpin", "-timeout=5m", "./cart")
	require.Equal(t, 1, status)
	require.Regexp(t, `loops must pause\n +the test runs at cart_test.go:\d+\n`, output)
	t.Log(output)
}
