package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// selfCommandFor returns the words with which printed commands begin. Typed into the same shell, the words must start the same program.
func TestSelfCommandMatchesInvocation(t *testing.T) {
	dir := t.TempDir()
	file := func(path ...string) string {
		name := filepath.Join(append([]string{dir}, path...)...)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, []byte("#!/bin/sh\n"), 0o700))
		return name
	}
	inPath, elsewhere := file("bin", "mine"), file("work", "mine")
	require.NoError(t, os.Symlink(inPath, filepath.Join(dir, "work", "linked")))
	t.Setenv("PATH", filepath.Join(dir, "bin"))
	built := "/tmp/go-build1234025076/b001/exe/mine"
	cached := "/home/me/.cache/go-build/af/af9eb9ca76f7d4fb453cf8d915ea2d5d7491f5c17f0c3b0fc2d6613876b908aa-d/mine"
	for name, c := range map[string]struct {
		invoked, self, path string
		want                []string
	}{
		"a program in PATH is called by its name": {
			"mine", inPath, "example.com/mine", []string{"mine"},
		},
		"a program in PATH is called by its name even if it was started by its path": {
			inPath, inPath, "example.com/mine", []string{"mine"},
		},
		"a program keeps its path if PATH has another program of that name": {
			"./mine", elsewhere, "example.com/mine", []string{"./mine"},
		},
		"a temporary binary of go run becomes go run with its package": {
			built, built, "example.com/mine", []string{"go", "run", "example.com/mine"},
		},
		"a binary in the build cache becomes go run with its package": {
			cached, cached, "example.com/mine", []string{"go", "run", "example.com/mine"},
		},
		"go run of a single file becomes go run of the current folder": {
			built, built, "command-line-arguments", []string{"go", "run", "."},
		},
		"a test binary becomes go run with the package under test": {
			"/tmp/go-build1/b001/mine.test", "/tmp/go-build1/b001/mine.test", "example.com/mine.test",
			[]string{"go", "run", "example.com/mine"},
		},
		"a binary without a package path keeps the path by which it was started": {"./mine", elsewhere, "", []string{"./mine"}},
	} {
		require.Equal(t, c.want, selfCommandFor(c.invoked, c.self, c.path), name)
	}
}
