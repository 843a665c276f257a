package workspace

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/stormwatch/stormwatch/internal/text"
)

// layerFolder is the name of a folder whose files are added to the enclosing package through go's -overlay flag. The underscore hides them
// from go mod tidy, which a build tag would not.
const layerFolder = "_stormwatch"

// overlay is the file that go build -overlay reads.
type overlay struct{ Replace map[string]string }

// readOverlay returns an empty overlay for an empty path.
func readOverlay(dir, path string) (overlay, error) {
	o := overlay{Replace: map[string]string{}}
	if path == "" {
		return o, nil
	}
	content, err := text.ReadFile(resolve(dir, path))
	if err != nil {
		return o, fmt.Errorf("-overlay: %w", err)
	}
	var saved overlay
	if err := json.Unmarshal([]byte(content), &saved); err != nil {
		return o, fmt.Errorf("-overlay %s: %w", path, err)
	}

	for source, replacement := range saved.Replace {
		o.Replace[resolve(dir, source)] = replacement
	}
	return o, nil
}

func (o overlay) write(path string) error {
	content, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o600)
}

// layerFiles returns the files in all _stormwatch folders of the project. Like the go command, it skips folders that it cannot read.
func (b *build) layerFiles(p project) (files []string) {
	for _, dir := range p.localModules() {
		_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
			path := filepath.Join(dir, name)
			inLayer := filepath.Base(filepath.Dir(name)) == layerFolder
			switch {
			case err != nil || name == ".":
			case entry.IsDir() && isOutsideModule(path):
				return fs.SkipDir
			case entry.IsDir() && inLayer:
				b.notef("the folder %s is not laid over the package: only files are", b.relative(path))
				return fs.SkipDir
			case inLayer && !strings.HasPrefix(entry.Name(), "."):
				files = append(files, path)
			}
			return nil
		})
	}
	return files
}

// isOutsideModule reports whether a folder is hidden, or has the code of other modules.
func isOutsideModule(dir string) bool {
	name := filepath.Base(dir)
	return name[0] == '.' || name == "vendor" || exists(filepath.Join(dir, "go.mod"))
}

// lay adds a file from a _stormwatch folder to the overlay, so that the build sees it in the parent folder.
func (b *build) lay(o overlay, file string) error {
	target := filepath.Join(file, "..", "..", filepath.Base(file))
	if exists(target) {
		b.notef("%s replaces %s", b.relative(file), b.relative(target))
	}
	if filepath.Ext(file) != ".go" {
		o.Replace[target] = file
		return nil
	}

	if b.cover && !strings.HasSuffix(file, "_test.go") {
		return fmt.Errorf("with coverage, Go would ignore %s: leave out the -cover flags, or keep only tests there", b.relative(file))
	}

	source, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.scratch, "")
	if err != nil {
		return err
	}
	// Add a line directive. Without it, errors and stack traces would name the path in the parent folder, where there is a different file
	// or none.
	o.Replace[target] = filepath.Join(dir, filepath.Base(file))
	return os.WriteFile(o.Replace[target], fmt.Appendf(nil, "//line %s:1:1\n%s", file, text.Decode(source)), 0o600)
}

func (b *build) relative(path string) string {
	if short, err := filepath.Rel(b.dir, path); err == nil {
		return short
	}
	return path
}
