package workspace

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/stormwatch/stormwatch/internal/atomicfile"
)

const (
	folderName = "stormwatch"
	linkName   = ".clone"

	// These texts identify the files that Init generates. Users have committed those files, so the texts must not change.
	createdMark  = "// Created by stormwatch init"
	skeletonMark = "\n\treturn errors.New(\"write the function run in stormwatch/main.go"

	nextSteps = `Created the folder stormwatch. Next:

  1. In stormwatch/main.go, write the function run, which starts your etcd code, and list its keys.
  2. cd stormwatch
  3. go test    # finds problems; the first build takes minutes
     go build && ./stormwatch run --against HEAD pull-request    # fails only on problems that HEAD does not have
  4. Commit the folder. In each new clone, run stormwatch init again.

If your code does not compile with etcd's client 3.7, see stormwatch/.clone/` + editsPage + "\n"
)

//go:embed skeleton/*
var skeleton embed.FS

// Init creates the folder stormwatch beside the go.mod in dir, an absolute path. If Init has created that folder before, it updates only
// the link to Stormwatch's source and go.work, and dir may also be the folder itself. clone is the path of Stormwatch's source. If it is
// empty, Init uses the source that this program was built from.
func Init(ctx context.Context, dir, clone string, out io.Writer) error {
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
	if isNew {
		report = nextSteps
		err = f.writeSkeleton(service.Module.Path)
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

func (f Folder) writeSkeleton(service string) error {
	err := os.Mkdir(f.Dir, 0o755)
	for _, name := range []string{"go.mod", "main.go", "main_test.go", ".gitignore"} {
		content := strings.Replace(skeletonFile(name), "SERVICE", service, 1)
		err = errors.Join(err, os.WriteFile(filepath.Join(f.Dir, name), []byte(content), 0o644))
	}
	return err
}

func skeletonFile(name string) string {
	content, _ := skeleton.ReadFile("skeleton/" + name + ".txt") // cannot fail, since the file is embedded
	return string(content)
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
