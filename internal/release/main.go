// Release builds the archives and container images of a release, for users who do not have Go. Run it with make release.
//
//	go build ──► the program, for each platform ──► stormwatch-VERSION-OS-ARCH.tar.gz
//	                                           └──► stormwatch-VERSION-image-ARCH.tar, which docker load takes
//
// The version is the one that Go embeds in the program: the tag, if the checkout is at one. The same commit and Go version give the same
// bytes.
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run ./internal/release DIR")
		os.Exit(2)
	}
	if err := release(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// release writes the release files for every platform to dir, along with SHA256SUMS.
func release(dir string) (err error) {
	work, err := os.MkdirTemp("", "stormwatch-release-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	// Ship a replay build. The soak, shrink and replay commands need one, and users without Go cannot compile it themselves.
	overlay, err := gobuild.WriteOverlay(work)
	if err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, platform := range []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"} {
		fmt.Println("building for", platform)
		goos, goarch, _ := strings.Cut(platform, "/")
		program := filepath.Join(work, "stormwatch")
		build := exec.Command("go", "build", "-trimpath", "-buildvcs=true", "-ldflags=-s", "-overlay="+overlay, "-o="+program,
			"./cmd/stormwatch")
		build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
		build.Stdout, build.Stderr = os.Stdout, os.Stderr
		if err := build.Run(); err != nil {
			return fmt.Errorf("build for %s: %w", platform, err)
		}
		files, err := pack(program, goos, goarch)
		if err != nil {
			return err
		}
		for _, f := range files {
			sums.WriteString(f.checksum())
			if err := os.WriteFile(filepath.Join(dir, f.name), f.content, 0o644); err != nil {
				return err
			}
		}
	}
	return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), sums.Bytes(), 0o644)
}

// file is a file, or a folder if its name ends in a slash.
type file struct {
	name    string
	mode    int64
	content []byte
}

// checksum returns the line of the file in SHA256SUMS.
func (f file) checksum() string { return fmt.Sprintf("%x  %s\n", sha256.Sum256(f.content), f.name) }

// pack returns the release files for one compiled binary: an archive, and for Linux also a container image.
func pack(program, goos, goarch string) ([]file, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, err
	}
	var committed time.Time
	for _, s := range info.Settings {
		if s.Key == "vcs.time" {
			committed, err = time.Parse(time.RFC3339, s.Value)
		}
	}
	if err != nil {
		return nil, err
	}
	content, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	stormwatch := file{"stormwatch", 0o755, content}
	files := []file{{name: archiveName(info.Main.Version, goos, goarch), content: gzipBytes(tarArchive(committed, stormwatch))}}
	if goos == "linux" {
		image := image(strings.ReplaceAll(info.Main.Version, "+", "-"), goarch, committed, stormwatch)
		files = append(files, file{name: fmt.Sprintf("stormwatch-%s-image-%s.tar", info.Main.Version, goarch), content: image})
	}
	return files, nil
}

// archiveName returns the name under which action.yml downloads an archive.
func archiveName(version, goos, goarch string) string {
	return fmt.Sprintf("stormwatch-%s-%s-%s.tar.gz", version, goos, goarch)
}

// image makes an image that holds a program and a place for temporary files, in the format of docker save. Only the layer is compressed,
// since podman load does not read a file that is compressed as a whole.
func image(tag, goarch string, created time.Time, program file) []byte {
	layer := tarArchive(created, program, file{"tmp/", 0o1777, nil})
	config := fmt.Sprintf(`{"architecture":%q,"os":"linux","created":%q,`+
		`"config":{"Entrypoint":["/%s"],"User":"1000:1000","WorkingDir":"/tmp"},`+
		`"rootfs":{"type":"layers","diff_ids":["sha256:%x"]}}`, goarch, created.Format(time.RFC3339), program.name, sha256.Sum256(layer))
	manifest := fmt.Sprintf(`[{"Config":"config.json","RepoTags":["stormwatch:%s"],"Layers":["layer.tar.gz"]}]`, tag)
	return tarArchive(created, file{"manifest.json", 0o644, []byte(manifest)}, file{"config.json", 0o644, []byte(config)},
		file{"layer.tar.gz", 0o644, gzipBytes(layer)})
}

// tarArchive makes a tar archive of files that belong to root.
func tarArchive(modified time.Time, files ...file) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range files {
		must(w.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.content)), ModTime: modified}))
		_, err := w.Write(f.content)
		must(err)
	}
	must(w.Close())
	return b.Bytes()
}

func gzipBytes(content []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(content)
	must(err)
	must(w.Close())
	return b.Bytes()
}

// must panics if err is not nil. It is used for writes to memory, which can fail only through a bug.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
