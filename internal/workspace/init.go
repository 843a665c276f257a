package workspace

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/atomicfile"
	"github.com/stormwatch/stormwatch/internal/suggest"
)

const (
	folderName = "stormwatch"
	linkName   = ".clone"

	// createdMark identifies the go.mod that Init generates. Users have committed that file, so the text must not change.
	createdMark = "// Created by stormwatch init"

	nextSteps = `%s Next:

  1. In stormwatch/main.go, %s.
  2. cd stormwatch
  3. go test    # finds problems; the first build takes minutes
     go build && ./stormwatch run --against HEAD pull-request    # fails only on problems that HEAD does not have
  4. Commit the folder. In each new clone, run stormwatch init again.

If your code does not compile with etcd's client 3.7, see stormwatch/.clone/` + editsPage + "\n"
)

// Init creates the folder stormwatch beside the go.mod in dir, an absolute path. If Init has created that folder before, it updates only
// the link to Stormwatch's source and go.work, and dir may also be the folder itself. clone is the path of Stormwatch's source. If it is
// empty, Init uses the source that this program was built from.
//
// kind selects the adapter. If it is empty, Init guesses it. Otherwise Init also replaces the unedited adapter of an existing folder.
func Init(ctx context.Context, dir, clone string, kind Kind, out io.Writer) error {
	if kind != "" && !slices.Contains(Kinds(), string(kind)) {
		return fmt.Errorf("--kind: %w", suggest.Unknown("kind", string(kind), Kinds()))
	}
	f := Folder{Dir: filepath.Join(dir, folderName)}
	if (Folder{Dir: dir}).IsFromInit() {
		f.Dir = dir
	}
	isNew := !f.IsFromInit()
	if _, err := os.Lstat(f.Dir); err == nil && isNew {
		return fmt.Errorf("%s exists, but init did not create it: move it elsewhere, and run init again", f.Dir)
	}
	service, err := readService(filepath.Dir(f.Dir))
	if err != nil {
		return err
	}

	b := build{arguments: arguments{dir: dir, clone: clone}, scratch: os.TempDir()}
	ours, err := b.findStormwatch(ctx)
	if err != nil {
		return err
	}
	// ours.dir may be the folder's own .clone link, which must not end up pointing to itself.
	if f.Source, err = filepath.EvalSymlinks(ours.dir); err != nil {
		return err
	}
	work, changes, err := f.renewedWork(ctx)
	if err != nil {
		return err
	}

	report := "stormwatch/go.work is up to date\n"
	if isNew || kind != "" {
		report, err = f.writeSkeleton(service.Module.Path, kind, isNew)
	} else if len(changes) > 0 {
		report = "changed stormwatch/go.work, which you should commit:\n  " + strings.Join(changes, "\n  ") + "\n"
	}
	if err == nil && len(changes) > 0 {
		err = atomicfile.WriteFile(f.workPath(), work)
	}
	if err == nil {
		err = f.link(out)
	}
	if err == nil {
		fmt.Fprint(out, report)
	}
	return err
}

// readService reads the go.mod in dir. It fails if there is none, or if the module uses only the import paths of etcd 3.4.
func readService(dir string) (manifest, error) {
	path := filepath.Join(dir, "go.mod")
	if !exists(path) {
		return manifest{}, fmt.Errorf("no go.mod in %s: run init in the folder that has your service's go.mod", dir)
	}
	m, err := readManifest("mod", path)
	if err == nil && m.Module.Path == "" {
		return m, fmt.Errorf("%s names no module: add a line such as module example.com/shop", path)
	}
	for _, old := range []string{"go.etcd.io/etcd", "github.com/coreos/etcd"} {
		if m.imports(old) && !m.imports(etcdClient) {
			return m, fmt.Errorf("your module uses %s, the import path of etcd 3.4 and older: move to %s, "+
				"or test your normal build with run --exec", old, etcdClient)
		}
	}
	return m, err
}

// writeSkeleton writes the files of a new folder, or the adapter of an existing one. It returns the text for the user.
func (f Folder) writeSkeleton(service string, kind Kind, isNew bool) (report string, err error) {
	found := surveyService(filepath.Dir(f.Dir))
	s := skeleton{Service: service, Kind: kind, Config: found.config}
	if kind == "" {
		s.Kind, _ = found.kind()
		report = found.evidence() + "\n"
	}
	if !isNew {
		if err := s.checkUnedited(f.Dir); err != nil {
			return "", err
		}
		return report + fmt.Sprintf(nextSteps, "Replaced the adapter.", s.tasks()), s.write(f.Dir, adapterFiles...)
	}
	if err := os.Mkdir(f.Dir, 0o755); err != nil {
		return "", err
	}
	err = errors.Join(s.write(f.Dir, "go.mod", ".gitignore"), s.write(f.Dir, adapterFiles...))
	return report + fmt.Sprintf(nextSteps, "Created the folder stormwatch.", s.tasks()), err
}

// link points the folder's link at Stormwatch's source. It removes nothing but a link.
func (f Folder) link(out io.Writer) error {
	path := filepath.Join(f.Dir, linkName)
	if target, _ := filepath.EvalSymlinks(path); target == f.Source {
		return nil
	}
	if _, err := os.Readlink(path); err == nil {
		_ = os.Remove(path) // if this fails, Symlink reports an error
	}
	if err := os.Symlink(f.Source, path); err != nil {
		return err
	}
	fmt.Fprintln(out, "linked stormwatch/.clone to", f.Source)
	return nil
}
