// Package binaries builds released versions of etcd with the user's Go toolchain, and keeps the binaries in the user's cache directory so
// that each version is built only once. Begin with [Store.Build].
//
//	module proxy ──► go build ──► USER CACHE/stormwatch/etcd/3.5.21
package binaries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// Store is a directory of etcd binaries, each named after its version.
type Store struct{ Dir string }

// UserStore returns the store in the user's cache.
func UserStore() (Store, error) {
	cache, err := os.UserCacheDir()
	return Store{filepath.Join(cache, "stormwatch", "etcd")}, err
}

// minVersion is the first version that is a Go module under its own name.
const minVersion = "3.5.0"

var releasePattern = regexp.MustCompile(`^3\.\d+\.\d+(-(alpha|beta|rc)\.\d+)?$`)

// Check returns an error unless version is a version that can be built.
func Check(version string) error {
	switch {
	case !releasePattern.MatchString(version):
		return fmt.Errorf("%q is not an etcd version such as 3.5.21", version)
	case compare(version, minVersion) < 0:
		return fmt.Errorf("etcd %s cannot be built from the module proxy, which has %s and later: name a binary of it instead", version,
			minVersion)
	}
	return nil
}

// Parse parses a comma-separated list of etcd versions. A leading "v", as in v3.5.21, is accepted and removed.
func Parse(list string) (versions []string, err error) {
	for text := range strings.SplitSeq(list, ",") {
		v := strings.TrimPrefix(strings.TrimSpace(text), "v")
		if err := Check(v); err != nil {
			return nil, err
		}
		versions = append(versions, v)
	}
	return versions, nil
}

func compare(a, b string) int { return semver.New(a).Compare(*semver.New(b)) }

// Path returns where the binary of a version is, or will be.
func (s Store) Path(version string) string { return filepath.Join(s.Dir, version) }

// Has reports whether a version is built.
func (s Store) Has(version string) bool {
	_, err := os.Stat(s.Path(version))
	return err == nil
}

// List returns the versions that are built, the oldest first.
func (s Store) List() ([]string, error) {
	entries, err := os.ReadDir(s.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var versions []string
	for _, e := range entries {
		if Check(e.Name()) == nil {
			versions = append(versions, e.Name())
		}
	}
	slices.SortFunc(versions, compare)
	return versions, nil
}

// NextMinor returns the newest release in the store whose minor version is one higher than that of version.
func (s Store) NextMinor(version string) (string, error) {
	if err := Check(version); err != nil {
		return "", err
	}
	built, err := s.List()
	for _, next := range slices.Backward(built) {
		if semver.New(next).Minor == semver.New(version).Minor+1 {
			return next, nil
		}
	}
	return "", errors.Join(fmt.Errorf("no etcd 3.%d is built for %s to upgrade to", semver.New(version).Minor+1, version), err)
}

// Remove removes the binary of a version. The error is [os.ErrNotExist] if there is none.
func (s Store) Remove(version string) error {
	if err := Check(version); err != nil {
		return err
	}
	return os.Remove(s.Path(version))
}

// Build builds a version, unless that was done before, and returns the path of the binary. Only one build runs at a time across all
// processes, since each keeps every CPU busy for a minute. compiled is called after each package; it may be nil.
func (s Store) Build(ctx context.Context, version string, compiled func()) (path string, err error) {
	if err := Check(version); err != nil {
		return "", err
	}
	path = s.Path(version)
	if s.Has(version) {
		return path, nil
	}
	if err := os.MkdirAll(s.Dir, 0o755); err != nil {
		return "", fmt.Errorf("cannot store the etcd binary: %w", err)
	}
	release, err := s.lock(ctx)
	if err != nil {
		return "", fmt.Errorf("cannot store the etcd binary: %w", err)
	}
	defer release()
	if s.Has(version) {
		return path, nil // another process has built it meanwhile
	}
	work := filepath.Join(s.Dir, "building")
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }() // also cleans up after a killed build
	if err := writeModule(work, version); err != nil {
		return "", err
	}
	built := filepath.Join(work, "etcd")
	compile := gobuild.Command{Dir: work, Env: []string{"GOFLAGS=-mod=mod", "GOWORK=off", "GOTMPDIR=" + work}, Compiled: compiled}
	if _, err := compile.Run(ctx, "build", "-v", "-trimpath", "-buildvcs=false", "-o", built, "."); err != nil {
		return "", buildError(version, err)
	}
	return path, os.Rename(built, path)
}

// writeModule writes a small main module that runs the given version of etcd. etcd's own main module cannot be built from the module proxy,
// because its go.mod replaces other modules with local directories.
func writeModule(dir, version string) error {
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)); err != nil {
		return err
	}
	module := "module etcd\n\ngo 1.24\n\nrequire go.etcd.io/etcd/server/v3 v" + version + "\n"
	program := "package main\n\nimport (\n\t\"os\"\n\n\t\"go.etcd.io/etcd/server/v3/etcdmain\"\n)\n\nfunc " +
		"main() { etcdmain.Main(os.Args) }\n"
	return errors.Join(os.WriteFile(filepath.Join(dir, "go.mod"), []byte(module), 0o644),
		os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o644))
}

// buildError turns the go command's error for a failed build into a message that tells the user what to do.
func buildError(version string, err error) error {
	if errors.Is(err, gobuild.ErrNoGo) {
		return fmt.Errorf("etcd %s must be built first: %w; install Go, or download that etcd and name its file with --etcd-binary",
			version, err)
	}
	text := err.Error()
	if strings.Contains(text, "unknown revision") || strings.Contains(text, "404") {
		return fmt.Errorf("there is no etcd %s on the module proxy (GOPROXY)", version)
	}
	return fmt.Errorf("etcd %s could not be built; its modules come from the module proxy (GOPROXY): %w", version, err)
}

// lock takes the store's file lock, which allows one build at a time across all processes. It blocks until it has the lock or ctx ends.
func (s Store) lock(ctx context.Context) (release func(), err error) {
	var lock *fileutil.LockedFile
	ended := runstate.PollUntil(ctx, 100*time.Millisecond, func() bool {
		lock, err = fileutil.TryLockFile(filepath.Join(s.Dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
		return !errors.Is(err, fileutil.ErrLocked)
	})
	if err := cmp.Or(ended, err); err != nil {
		return nil, err
	}
	return func() { _ = lock.Close() }, nil
}
