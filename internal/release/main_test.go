package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

func untar(t *testing.T, archive io.Reader) map[string]file {
	t.Helper()
	files := map[string]file{}
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		require.NoError(t, err)
		content, err := io.ReadAll(r)
		require.NoError(t, err)
		files[h.Name] = file{h.Name, h.Mode, content}
	}
}

func gunzip(t *testing.T, content []byte) []byte {
	t.Helper()
	r, err := gzip.NewReader(bytes.NewReader(content))
	require.NoError(t, err)
	text, err := io.ReadAll(r)
	require.NoError(t, err)
	return text
}

// The test packs its own binary in place of stormwatch, so that it does not have to build anything.
func TestArchiveAndImageHoldTheProgram(t *testing.T) {
	testutil.SkipIfShort(t)
	self, err := os.Executable()
	require.NoError(t, err)
	program, err := os.ReadFile(self)
	require.NoError(t, err)
	packed, err := pack(self, "linux", "arm64")
	require.NoError(t, err)
	require.Len(t, packed, 2)
	require.Regexp(t, `^stormwatch-.+-linux-arm64\.tar\.gz$`, packed[0].name)
	want := file{"stormwatch", 0o755, program}
	require.Equal(t, map[string]file{"stormwatch": want}, untar(t, bytes.NewReader(gunzip(t, packed[0].content))))
	image := untar(t, bytes.NewReader(packed[1].content))

	var manifest []struct {
		Config string
		Layers []string
	}
	require.NoError(t, json.Unmarshal(image["manifest.json"].content, &manifest))
	var config struct {
		Architecture string
		Config       struct{ Entrypoint []string }
		RootFS       struct {
			DiffIDs []string `json:"diff_ids"`
		}
	}
	require.NoError(t, json.Unmarshal(image[manifest[0].Config].content, &config))
	require.Equal(t, "arm64", config.Architecture)
	require.Equal(t, []string{"/stormwatch"}, config.Config.Entrypoint)
	layer := gunzip(t, image[manifest[0].Layers[0]].content)
	require.Equal(t, []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}, config.RootFS.DiffIDs)
	require.Equal(t, map[string]file{"stormwatch": want, "tmp/": {"tmp/", 0o1777, []byte{}}}, untar(t, bytes.NewReader(layer)))
}
