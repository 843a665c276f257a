package runner

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/gobuild"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestReplayBuildNeedsTheSourcesOfItsProgram(t *testing.T) {
	testutil.Long(t)
	testutil.NeedTool(t, "git")
	const commit = "git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm first; "
	const build = ` -o "$OUT/shop" .; echo "$OUT/shop"`
	// Each script builds the program, and prints the path of its executable.
	for name, script := range map[string]string{
		"go build outside a repository":     "go build" + build,
		"go build with flags":               "go build -ldflags=-s -gcflags=-N" + build,
		"go build in a clean repository":    commit + "go build" + build,
		"go build in a modified repository": commit + "touch notes.txt; go build" + build,
		"go run":                            commit + `GOTMPDIR="$OUT" go run -work -exec=echo .`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			write := func(name, text string) {
				require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
			}
			const library = "package lib\n\n//go:noinline\nfunc Retries() int { return 1 }\n"
			write("go.mod", "module example.com/shop\n\ngo 1.26\n")
			write("main.go", "package main\n\nimport \"example.com/shop/lib\"\n\nfunc main() { println(lib.Retries()) }\n")
			write("lib/lib.go", library)
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
			cmd.Dir = dir
			cmd.Env = append(cmd.Environ(), "OUT="+t.TempDir())
			path, err := cmd.Output()
			require.NoError(t, err)
			b := replayBuild{
				main: "example.com/shop", goCmd: gobuild.Command{Dir: dir}, original: strings.TrimSpace(string(path)), cache: t.TempDir(),
			}

			write("schedule.txt", "until 1s\n")
			require.NoError(t, b.checkSources(t.Context(), t.TempDir()), "a saved schedule is no change of the code")

			write("lib/lib.go", strings.Replace(library, "1", "2", 1))
			_, err = b.build(t.Context())
			require.ErrorIs(t, err, errOtherSources)
		})
	}
}
