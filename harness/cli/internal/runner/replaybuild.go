package runner

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// In a plain build the Go scheduler varies the order of simultaneous events, so a seed that failed once need not fail again. A command
// whose runs should replay therefore makes a replay build of its own program, and starts its children from that:
//
//	this process ──► go list: the main package ──► overlay ──► go build -overlay ──► USER CACHE/stormwatch/replay/PROGRAM-HASH

// BuildReplay makes a replay build of this program and returns its path. It calls compiled after each package.
func BuildReplay(ctx context.Context, compiled func()) (string, error) {
	b := selfBuild()
	b.onCompiled = compiled
	return b.build(ctx)
}

// replayBuild describes a program to compile as a replay build.
type replayBuild struct {
	// main is the import path of the main package. dir is the directory in which the go command knows it; empty: the current one.
	main, dir string
	// tags are the build tags.
	tags string
	// cache is the directory for the builds; empty: one for this user.
	cache string
	// onCompiled, if not nil, is called after each package.
	onCompiled func()
	// err says why a program cannot be built; nil if it can.
	err error
}

// selfBuild describes the program of this process, from its build information.
func selfBuild() replayBuild {
	info, ok := debug.ReadBuildInfo()
	switch {
	case testing.Testing():
		return replayBuild{err: errors.New("a test binary cannot rebuild itself; make test-replay builds one with the overlay")}
	case !ok || info.Path == "":
		return replayBuild{err: errors.New("this program does not say which main package it was built from")}
	case info.Path == "command-line-arguments":
		return replayBuild{err: errors.New("this program was built from named files; build the whole package instead")}
	}
	b := replayBuild{main: info.Path}
	for _, s := range info.Settings {
		if s.Key == "-tags" {
			b.tags = s.Value
		}
	}
	return b
}

// build builds the program and returns the path of the file. The file's name contains a hash of its content: a process that still starts
// children from an older build is not disturbed, nor is one that builds at the same time.
func (b replayBuild) build(ctx context.Context) (path string, err error) {
	if b.err != nil {
		return "", b.err
	}
	name, err := gobuild.Command{Dir: b.dir}.Run(ctx, "list", "-tags="+b.tags, "-f", "{{.Name}}", "--", b.main)
	if errors.Is(err, gobuild.ErrNoGo) {
		return "", err
	}
	if err != nil {
		return "", fmt.Errorf("the sources of %s are not available in this directory: %w", b.main, err)
	}
	if name != "main" {
		return "", fmt.Errorf("%s is package %s, want main", b.main, name)
	}
	cache := b.cache
	if cache == "" {
		user, err := os.UserCacheDir()
		if err != nil {
			return "", err
		}
		cache = filepath.Join(user, "stormwatch", "replay")
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	sweepBuilds(cache)
	work, err := os.MkdirTemp(cache, "building-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	toolchain, err := gobuild.Command{Dir: b.dir}.FindToolchain(ctx)
	if err != nil {
		return "", err
	}
	overlay, err := toolchain.WriteOverlay(filepath.Join(work, "overlay"))
	if err != nil {
		return "", err
	}
	built := filepath.Join(work, "built")
	// With these flags the build is the same on every machine. It contains neither a path, nor code of a C compiler, nor the state of a
	// repository.
	compile := gobuild.Command{Dir: b.dir, Env: []string{"GOTMPDIR=" + work}, Toolchain: toolchain, Compiled: b.onCompiled}
	_, err = compile.Run(ctx, "build", "-v", "-trimpath", "-buildvcs=false", "-tags="+b.tags, "-overlay="+overlay, "-o="+built, "--",
		b.main)
	if err != nil {
		return "", err
	}
	hash, err := hashOf(built)
	if err != nil {
		return "", err
	}
	path = filepath.Join(cache, pathBase(b.main)+"-"+hash)
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	if touchErr := os.Chtimes(path, time.Time{}, time.Now()); touchErr == nil {
		return path, nil // it was built before
	}
	return path, os.Rename(built, path)
}

// pathBase returns the last element of an import path.
func pathBase(path string) string { return path[strings.LastIndex(path, "/")+1:] }

// hashOf returns the beginning of a hash of a file's content, in hexadecimal digits.
func hashOf(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	h := sha256.New()
	if _, err := io.Copy(h, file); err != nil {
		return "", err
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:8]), nil
}

// buildTTL is how long a build is kept after its last use.
const buildTTL = 14 * 24 * time.Hour

// sweepBuilds removes long-unused builds and the leftovers of killed ones. It ignores errors, since a leftover file does no harm.
func sweepBuilds(cache string) {
	entries, _ := os.ReadDir(cache)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > buildTTL {
			_ = os.RemoveAll(filepath.Join(cache, e.Name()))
		}
	}
}
