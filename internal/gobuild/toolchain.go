package gobuild

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Toolchain is a Go installation whose sources an overlay can replace. The zero value is whichever one the go command chooses.
type Toolchain struct {
	Root    string // GOROOT
	Version string
	// Downloaded is true if the toolchain is in the module cache, where the go command refuses overlays. Root is then a symbolic link to it
	// from outside that cache.
	Downloaded bool
}

// FindToolchain returns the Go that the command uses.
func (c Command) FindToolchain(ctx context.Context) (Toolchain, error) {
	out, err := c.Run(ctx, "env", "GOROOT", "GOVERSION", "GOMODCACHE")
	if err != nil {
		return Toolchain{}, err
	}
	lines := strings.Split(out, "\n")
	if len(lines) != 3 {
		return Toolchain{}, fmt.Errorf("go env answered %q, want GOROOT, GOVERSION and GOMODCACHE", out)
	}

	t := Toolchain{Root: lines[0], Version: lines[1]}
	t.Downloaded = strings.HasPrefix(t.Root, filepath.Clean(lines[2])+string(filepath.Separator))
	if t.Downloaded {
		t.Root, err = linkInCache(t.Root)
	}
	return t, err
}

// linkInCache returns a symbolic link to root in the user's cache folder. The link always has the same path, since Go's build cache depends
// on that path.
func linkInCache(root string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	link := filepath.Join(cache, "stormwatch", "go", fmt.Sprintf("%.6x", sha256.Sum256([]byte(root))))
	if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
		return "", err
	}
	if err := os.Symlink(root, link); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return link, nil
}

// Program returns the go command to run, with [Toolchain.Env].
func (t Toolchain) Program() string {
	if !t.Downloaded {
		return "go"
	}
	return filepath.Join(t.Root, "bin", "go")
}

// Env returns the variables with which the go command finds its sources under Root.
func (t Toolchain) Env() []string {
	if !t.Downloaded {
		return nil
	}
	return []string{"GOROOT=" + t.Root, "GOTOOLCHAIN=local"}
}
