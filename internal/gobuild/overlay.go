package gobuild

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stormwatch/stormwatch/internal/atomicfile"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// WriteOverlay writes the overlay of a replay build to dir, which it creates if needed, and returns the path of the file for go build
// -overlay. If an edit does not fit the toolchain's sources, it returns an error and writes nothing.
func (t Toolchain) WriteOverlay(dir string) (string, error) {
	edited := map[string]string{} // by file
	var errs []error
	for _, e := range edits {
		text, err := e.apply(t.Root)
		errs = append(errs, err)
		edited[e.file] = text
	}
	if err := errors.Join(errs...); err != nil {
		return "", fmt.Errorf("the sources of %s do not fit the replay build; use %s:\n%w", t.Version, goroutine.TestedVersions(), err)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	if err := checkReplace(path); err != nil {
		return "", fmt.Errorf("%w: move it, or name another directory", err)
	}
	replace := map[string]string{}
	for _, e := range edits {
		replace[e.path(t.Root)] = filepath.Join(dir, copyName(e.file))
	}
	overlay, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return "", err
	}
	err = os.WriteFile(path, overlay, 0o644) // first, since it tells the next call which files are ours
	for _, e := range edits {
		if err == nil {
			err = os.WriteFile(replace[e.path(t.Root)], []byte(edited[e.file]), 0o644)
		}
	}
	return path, err
}

// copyName returns the name of the edited copy of a source file.
func copyName(file string) string { return strings.ReplaceAll(file, "/", "-") }

// checkReplace returns an error if the overlay file, or a copy beside it, exists and is not from an earlier call of WriteOverlay.
func checkReplace(path string) error {
	listed := map[string]bool{}
	err := atomicfile.CheckReplace(path, func(content string) bool {
		var overlay struct{ Replace map[string]string }
		ours := json.Unmarshal([]byte(content), &overlay) == nil && len(overlay.Replace) > 0
		for source, edited := range overlay.Replace {
			listed[filepath.Base(edited)] = true
			ours = ours && strings.HasSuffix(copyName(filepath.ToSlash(source)), "-src-"+filepath.Base(edited))
		}
		return ours
	})
	for _, e := range edits {
		if name := copyName(e.file); err == nil {
			err = atomicfile.CheckReplace(filepath.Join(filepath.Dir(path), name), func(string) bool { return listed[name] })
		}
	}
	return err
}

func (e edit) path(root string) string { return filepath.Join(root, "src", filepath.FromSlash(e.file)) }

// apply reads the file and changes it.
func (e edit) apply(root string) (string, error) {
	source, err := os.ReadFile(e.path(root))
	if err != nil {
		return "", err
	}
	text := string(source)
	for _, c := range e.changes {
		if n := strings.Count(text, c.old); n != 1 {
			return "", fmt.Errorf("%s has %q %d times, want once", e.file, c.old, n)
		}
		text = strings.Replace(text, c.old, c.new, 1)
	}
	return text + e.appended, nil
}
