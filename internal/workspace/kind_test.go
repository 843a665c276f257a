package workspace

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// calling returns a Go file that imports etcd's client, and whose fourth line is the given statement.
func calling(statement string) string {
	return "package p\nimport etcd \"go.etcd.io/etcd/client/v3\"\nfunc f() {\n" + statement + "\n}\n"
}

func TestInitGuessesTheKind(t *testing.T) {
	for name, c := range map[string]struct {
		files           map[string]string
		adapter, output string
	}{
		"an election also watches": {
			map[string]string{"shop/a/a.go": calling("c.Watch(ctx, k)"), "shop/a/b.go": calling("e.Campaign(ctx, me)")},
			"contract.NewElection", "a/b.go:4 calls Campaign",
		},
		"a lock":         {map[string]string{"shop/a.go": calling("concurrency.NewMutex(s, k)")}, "contract.NewLock", "the kind lock"},
		"a registration": {map[string]string{"shop/a.go": calling("etcd.WithLease(id)")}, "contract.NewRegistration", "calls WithLease"},
		"several kinds": {
			map[string]string{"shop/a/a.go": calling("c.Watch(ctx, k)"), "shop/b/b.go": calling("e.Campaign(ctx, me)")},
			"harness.NewClient", "(?s)a/a.go:4 calls Watch.*b/b.go:4 calls Campaign.*several kinds",
		},
		"tests, other modules and other libraries do not count": {
			map[string]string{
				"shop/a_test.go": calling("e.Campaign(ctx, me)"), "shop/tools/a.go": calling("e.Campaign(ctx, me)"),
				"shop/ads.go": "package p\nfunc f() { ads.Campaign() }\n",
			},
			"harness.NewClient", "No call shows",
		},
		"a config asks for the function Client": {
			map[string]string{"shop/a.go": calling("etcd.New(etcd.Config{})")},
			"harness.UnwrittenSettings(config)", "(?s)--kind \\S+\n\nCreated.*write the function Client, .* in a.go:4",
		},
		"a variable of the config's type": {
			map[string]string{"shop/a.go": calling("var config etcd.Config")}, "c.Client = Client", "function Client, .* in a.go:4",
		},
		"a constructor without a config": {
			map[string]string{"shop/a.go": calling("etcd.NewFromURLs(urls)")}, "c.Client = Client", "function Client, .* in a.go:4",
		},
		"a config from another package": {
			map[string]string{"shop/a.go": calling("etcd.New(settings.Etcd())")}, "c.Client = Client", "function Client, .* in a.go:4",
		},
		"a library gets the recommended settings": {
			map[string]string{"shop/a.go": calling("etcd.NewWatcher(c).Watch(ctx, k)")},
			"\tc.Client = harness.RecommendedSettings\n", "list its keys.\n  2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["shop/go.mod"] = shopGoMod
			enterShop(t, c.files)
			require.Regexp(t, c.output, mustInit(t))
			require.Contains(t, sh(t, "cat stormwatch/main.go"), c.adapter)
		})
	}
}

func TestKindReplacesOnlyAnUneditedAdapter(t *testing.T) {
	enterShop(t, map[string]string{"shop/go.mod": shopGoMod, "shop/a.go": calling("etcd.New(etcd.Config{})")})
	_, err := initKind(t, "lcok")
	require.ErrorContains(t, err, "lock")
	require.NoDirExists(t, "stormwatch")

	mustInit(t)
	sh(t, "mv a.go b.go")
	_, err = initKind(t, Cache)
	require.NoError(t, err)
	require.Contains(t, sh(t, "cat stormwatch/main_test.go"), "contract.TestCache(t, entry, start")

	edited := sh(t, "echo // mine >> stormwatch/main.go; cat stormwatch/main*.go")
	_, err = initKind(t, Lock)
	require.ErrorContains(t, err, "stormwatch/main.go, which has been edited")
	require.Equal(t, edited, sh(t, "cat stormwatch/main*.go"))
}

func TestKindReplacesASkeletonWithCommentedSettings(t *testing.T) {
	const commented = `	// The client that your code receives has a keepalive and a cap on its backoff, which clientv3
	// lacks by default. To test your service's own settings instead, set them here.
%s	// c.Client = func(config *clientv3.Config) {}
`
	enterShop(t, map[string]string{"shop/go.mod": shopGoMod, "shop/a.go": calling("etcd.New(etcd.Config{})")})
	mustInit(t)
	for _, hint := range []string{"", "\t// Your service sets them in a.go:4.\n"} {
		adapter := strings.Replace(skeleton{Kind: Election}.file("main.go"), recommendedSettings, fmt.Sprintf(commented, hint), 1)
		require.NoError(t, os.WriteFile("stormwatch/main.go", []byte(adapter), 0o600))

		_, err := initKind(t, Lock)
		require.NoError(t, err)
		require.Contains(t, sh(t, "cat stormwatch/main.go"), "c.Client = Client")
	}
}

func TestEachSkeletonRunsSavedFailures(t *testing.T) {
	f := Folder{Dir: t.TempDir()}
	for _, kind := range Kinds() {
		require.NoError(t, skeleton{Kind: Kind(kind)}.write(f.Dir, "main_test.go"))
		require.True(t, f.RunsFailures(), kind)
	}
	for _, old := range []string{`Scenarios: []string{"pull-request"},`, `// Schedules: "testdata/failures",`} {
		require.NoError(t, os.WriteFile(filepath.Join(f.Dir, "main_test.go"), []byte(old), 0o600))
		require.False(t, f.RunsFailures(), old)
	}
}
