package subprocess

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/cluster"
)

// NeedsDir reports whether the program needs a directory in [DirParent]: for the folder of each instance, for HAProxy, or for links to
// files whose paths would need quotes.
func (e Exec) NeedsDir() bool {
	return e.hasFolder() || e.HAProxy || !isPlainPath(os.TempDir()) && slices.ContainsFunc(namesIn(e.texts()...), isFileName)
}

// hasFolder reports whether each instance of the program gets its own folder.
func (e Exec) hasFolder() bool {
	return len(e.Files) > 0 || slices.Contains(namesIn(e.texts()...), "dir")
}

// isPlainPath reports whether a path is absolute and needs no quotes or escapes, also in a list, a URL or a configuration file.
func isPlainPath(path string) bool { return plainPath.MatchString(path) }

var plainPath = regexp.MustCompile(`^/[\w./+-]*$`)

// maxParentLen is the longest path that DirParent accepts. A program may create a Unix socket in its folder, and a socket's path is limited
// to 104 bytes. This limit leaves about 45 of them to the program.
const maxParentLen = 32

// DirParent returns the directory in which the folders of programs are created. It is [os.TempDir] if that path is short and needs no
// quotes, and otherwise /tmp.
func DirParent() string {
	if dir := os.TempDir(); len(dir) <= maxParentLen && isPlainPath(dir) {
		return dir
	}
	return "/tmp"
}

// checkFiles returns an error unless all files can be written into one folder.
func checkFiles(files map[string]string) error {
	names := map[string]string{} // maps each cleaned name to the name that the user wrote
	for _, name := range slices.Sorted(maps.Keys(files)) {
		clean := filepath.Clean(name)
		if !filepath.IsLocal(name) || clean == "." || strings.HasSuffix(name, "/") || strings.Contains(name, "\x00") {
			return fmt.Errorf("files %q: want the name of a file inside {dir}, such as conf/app.yaml", name)
		}
		if other, ok := names[clean]; ok {
			return fmt.Errorf("files %q and %q are the same file", other, name)
		}
		names[clean] = name
	}
	for _, clean := range slices.Sorted(maps.Keys(names)) {
		for dir := filepath.Dir(clean); dir != "."; dir = filepath.Dir(dir) {
			if other, ok := names[dir]; ok {
				return fmt.Errorf("files %q needs a folder where %q is a file", names[clean], other)
			}
		}
	}
	return nil
}

// prepare returns p.Exec with its placeholders filled in, and writes its files. An instance that has a folder or a setup command keeps its
// ports when it is restarted, since it may have stored them in the folder or in etcd.
func (p *Program) prepare(targets []cluster.Target) (e Exec, err error) {
	keepsPorts := p.instance.dir != "" || p.Exec.Setup != ""
	if p.instance.number == 0 || !keepsPorts {
		p.instance.number = p.Number
		if p.instance.ports, err = p.Exec.freePorts(); err != nil {
			return e, err
		}
		if p.instance.links = p.Run.ProgramsDir; p.Run.ProgramsDir != "" && p.Exec.hasFolder() {
			p.instance.dir = filepath.Join(p.Run.ProgramsDir, strconv.Itoa(p.Number))
			if err := os.Mkdir(p.instance.dir, 0o700); err != nil {
				return e, err
			}
		}
	}
	if e, err = p.Exec.expand(p.instance, targets); err != nil {
		return e, err
	}
	for name, content := range e.Files {
		// Do not rewrite a file whose configured content is unchanged, so that the program's own edits survive a restart.
		if old, ok := p.files[name]; ok && old == content {
			continue
		}
		if err := writeFile(p.instance.dir, filepath.Clean(name), content); err != nil {
			return e, fmt.Errorf("write %q into {dir}: %w", name, err)
		}
	}
	p.files = e.Files
	return e, nil
}

// plainPathTo returns an absolute path to file that needs no quotes, using a symbolic link to the file's folder if necessary. No single way
// of quoting would work, because a placeholder may appear in a nested shell command, in a variable, or in a file of any format.
func (inst instance) plainPathTo(file string) (string, error) {
	file, err := filepath.Abs(file) // the program may run in another directory
	if err != nil || isPlainPath(file) || inst.links == "" {
		return file, err
	}
	folder := filepath.Dir(file)
	link := filepath.Join(inst.links, fmt.Sprintf("%.6x", sha256.Sum256([]byte(folder))))
	if err := os.Symlink(folder, link); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return filepath.Join(link, filepath.Base(file)), nil
}

// writeFile writes a file in dir that only its owner can access. It does not follow symbolic links that lead out of dir.
func writeFile(dir, name, content string) error {
	parent, err := os.OpenRoot(filepath.Dir(dir)) // the program may have replaced dir itself with a symbolic link
	if err != nil {
		return err
	}
	defer parent.Close()
	root, err := parent.OpenRoot(filepath.Base(dir))
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	// Remove the old file instead of overwriting it, because it may be read-only or a hard link to a file elsewhere.
	if err := root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	mode := fs.FileMode(0o600)
	if strings.HasPrefix(content, "#!") {
		mode = 0o700
	}
	return root.WriteFile(name, []byte(content), mode)
}
