//go:build unix

package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// shopFile describes a program that logs its secrets and exits.
const shopFile = `name: my shop
exec: |
  cat {dir}/shop.conf >&2; echo "$GREETING $UNSEAL_KEY in ${PWD##*/}" >&2
  echo '{"clusters": [{"cluster": "alpha"}]}'; exit 1
env: {GREETING: hello, UNSEAL_KEY: ` + secret + `-1, ETCD: '{alpha}'}
files:
  shop.conf: |
    password = "` + secret + `-2"
within: 30s
`

// chdirWithFiles changes to a new folder with these files.
func chdirWithFiles(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, content := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	}
}

func TestCommandsUseTheFileInTheFolder(t *testing.T) {
	chdirWithFiles(t, map[string]string{"stormwatch.yaml": "exec: shop {alpha}\nkeys: none.json\nwithin: 1s"})
	for _, args := range [][]string{{"run"}, {"try", "until 1s"}, {"shrink", "until 1s"}, {"soak", "--for", "1s"}, {"bench"}, {"lab"}} {
		r := call(t.Context(), args...)
		require.Equal(t, exitUsage, r.code, args)
		require.Regexp(t, `^using stormwatch.yaml\n.*--keys none.json: no such file`, r.stderr, args)
		require.Empty(t, r.stdout)
	}
}

func TestBothEndingsWorkAndYamlWins(t *testing.T) {
	chdirWithFiles(t, map[string]string{"stormwatch.yml": "exec: shop {alpha}\nkeys: ~/yml.json"})
	require.Regexp(t, `^using stormwatch.yml\nwarning: stormwatch.yml:2: keys: ~ is not .*\n.*--keys ~/yml.json: no such file`,
		call(t.Context(), "run", "calm").stderr)
	require.Contains(t, call(t.Context(), "replay", "manager none; until 1s").stderr, "only with --file stormwatch.yml\n")

	require.NoError(t, os.WriteFile("stormwatch.yaml", []byte("exec: shop {alpha}\nkeys: yaml.json"), 0o600))
	require.Regexp(t, `^using stormwatch.yaml\nwarning: ignoring stormwatch.yml, .*\n.*--keys yaml.json: no such file`,
		call(t.Context(), "run", "calm").stderr)
	require.NotContains(t, call(t.Context(), "run", "calm", "--file", "stormwatch.yml").stderr, "ignoring")
}

func TestManagerIgnoresTheFilesProgram(t *testing.T) {
	chdirWithFiles(t, map[string]string{"stormwatch.yaml": "exec: shop {alpha}\nworkload: none\nknown: none.txt"})
	r := call(t.Context(), "run", "calm", "--manager", "none")
	require.Regexp(t, `^ignoring stormwatch.yaml: .*\n.*is called "none"`, r.stderr)
	require.NotContains(t, r.stderr, "workload")
}

func TestFileErrorsNameTheLine(t *testing.T) {
	chdirWithFiles(t, map[string]string{"stormwatch.yaml": "exec: shop\nwithin: soon", "keys.yaml": "keys: keys.json"})
	require.Contains(t, call(t.Context(), "run").stderr, "stormwatch.yaml:2: within: want a duration")
	require.Contains(t, call(t.Context(), "run", "--file", "keys.yaml").stderr, "keys.yaml: the key exec is missing")
}

func TestPathsAreRelativeToConfigFile(t *testing.T) {
	chdirWithFiles(t, map[string]string{
		"app/shop.yaml": "exec: shop {alpha}\nkeys: keys.json\nknown: none.txt",
		"app/keys.json": `{"/a": "1"}`,
	})
	r := call(t.Context(), "run", "calm", "--file", "app/shop.yaml")
	require.Regexp(t, `^using app/shop.yaml\nloaded 1 key.*\n.*--known: open app/none.txt`, r.stderr)
}

func TestReplayRequiresExplicitFileFlag(t *testing.T) {
	chdirWithFiles(t, map[string]string{"stormwatch.yaml": "exec: shop {alpha}\nkeys: none.json"})
	const saved = "manager --file stormwatch.yaml; until 1s"
	r := call(t.Context(), "replay", saved)
	require.Equal(t, exitUsage, r.code)
	require.Regexp(t, `runs only if you say so: .* --file stormwatch.yaml\n$`, r.stderr)
	require.Contains(t, call(t.Context(), "replay", saved, "--file", "stormwatch.yaml").stderr, "--keys none.json: no such file")
}

func TestRunFromFileHidesSecrets(t *testing.T) {
	testutil.SkipIfShort(t)
	chdirWithFiles(t, map[string]string{"app/shop.yaml": shopFile})
	const flags = "--file app/shop.yaml --env GREETING=hi --seed 1 --within 9s"
	r := call(t.Context(), slices.Concat([]string{"try", "cluster alpha 1; until 1s", "--json", "-"}, strings.Fields(flags))...)
	require.Contains(t, r.stderr, "hi *** in app")
	require.Contains(t, r.stderr, `password = "***"`)
	require.NotContains(t, r.stdout+r.stderr, secret)
	require.Regexp(t, `embedded +my shop `, r.stderr)
	require.NotContains(t, r.stdout, "using")
	require.Contains(t, r.stderr, "until 1s' "+flags+"\n")
}

func TestSoakResumesOnlyTheSameFile(t *testing.T) {
	testutil.Long(t)
	chdirWithFiles(t, map[string]string{"stormwatch.yaml": shopFile})
	r := call(t.Context(), "soak", "--seeds", "1-1")
	require.Contains(t, r.stdout, "soak of my shop on embedded")
	require.Regexp(t, `try '[^']*' --seed 1\n`, r.stdout)
	requireNoSecret(t, "soak-my-shop", r)

	r = call(t.Context(), "soak", "--resume", "--out", "soak-my-shop")
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "runs only if you say so: add --file stormwatch.yaml")

	require.NoError(t, os.WriteFile("moved.yaml", []byte(strings.ReplaceAll(shopFile, secret, "rotated")), 0o600))
	r = call(t.Context(), "soak", "--resume", "--file", "moved.yaml")
	require.Contains(t, r.stdout, "soak of my shop", r.stderr)
	require.NotContains(t, r.stderr, "different parameters")

	require.NoError(t, os.WriteFile("changed.yaml", []byte(strings.ReplaceAll(shopFile, "password =", "token =")), 0o600))
	for _, other := range [][]string{{"--file", "changed.yaml"}, {"--exec", "other {alpha}"}} {
		r = call(t.Context(), append(other, "soak", "--resume", "--out", "soak-my-shop")...)
		require.Equal(t, exitUsage, r.code)
		require.Contains(t, r.stderr, "different parameters: manager: my shop (digest ")
	}
}
