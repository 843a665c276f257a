package program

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

// maxParentLen leaves about 45 of the 104 bytes of a unix socket's path to the program.
const maxParentLen = 32

// DirParent returns where the folders of programs are made: in the directory for temporary files, if its path is short and needs no quotes.
func DirParent() string {
	if dir := os.TempDir(); len(dir) <= maxParentLen && isPlainPath(dir) {
		return dir
	}
	return "/tmp"
}

// checkFiles returns an error unless all files can be written into one folder.
func checkFiles(files map[string]string) error {
	names := map[string]string{} // as the user wrote them, by their shortest form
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

// prepare returns the program with its placeholders filled in, and writes its files. An instance with a folder keeps its ports when it is
// restarted, since it may have stored them there. So does one with a setup command, which may have stored them in etcd.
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
		if old, ok := p.files[name]; ok && old == content { // the program's own changes survive a restart
			continue
		}
		if err := writeFile(p.instance.dir, filepath.Clean(name), content); err != nil {
			return e, fmt.Errorf("write %q into {dir}: %w", name, err)
		}
	}
	p.files = e.Files
	return e, nil
}

// plainPathTo returns an absolute path to a file that needs no quotes, through a link to its folder if necessary. Quoting would not do: a
// placeholder may be in a nested shell command, a variable that is split, or a file of any format.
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

// writeFile writes a private file in dir. It follows no link out of dir.
func writeFile(dir, name, content string) error {
	parent, err := os.OpenRoot(filepath.Dir(dir)) // dir itself may have become a link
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
	if err := root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // it may be a hard link, or read-only
		return err
	}
	mode := fs.FileMode(0o600)
	if strings.HasPrefix(content, "#!") {
		mode = 0o700
	}
	return root.WriteFile(name, []byte(content), mode)
}
