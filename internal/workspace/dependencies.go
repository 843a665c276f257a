package workspace

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// Dependency compares the version that one of the user's modules requires with the version in a build. The two can differ, since Go applies
// only the replace lines of the main modules, and selects the highest version that any module requires.
type Dependency struct {
	// Of is the user's module, and Path the module that it depends on.
	Of, Path string
	// Wanted and Built are each a version, a fork with its version, or a folder relative to the command's module.
	Wanted, Built string
	// isReplaced means that Wanted is a fork or a folder.
	isReplaced bool
}

func (d Dependency) String() string { return d.Path + " " + d.Built + " instead of " + d.Wanted }

// Dependencies returns the dependencies of each of the program's local modules. Those of the main package's module come last. The result is
// empty if the program's sources are not available.
func (p Program) Dependencies(ctx context.Context) []Dependency {
	packages, err := p.list(ctx, gobuild.Command{Env: []string{"GOPROXY=off"}})
	if err != nil {
		return nil
	}
	return newManifests(workingPath).dependencies(packages, packages)
}

// workingPath returns its argument. It takes the place of checkout.oldPath when files are read from the working tree.
func workingPath(path string) string { return path }

// manifests reads the go.mod and go.work files of the working tree or of a commit, each only once.
type manifests struct {
	// locate maps a path in the working tree to the file to read, which may be in the copy of a commit.
	locate func(path string) string
	files  map[string]manifest
}

func newManifests(locate func(string) string) manifests {
	return manifests{locate, map[string]manifest{}}
}

func (m manifests) read(kind, dir string) manifest {
	path := filepath.Join(dir, "go."+kind)
	if _, ok := m.files[path]; !ok {
		m.files[path], _ = readIfPresent(kind, m.locate(path), dir) // go reports the error, if a build needs the file
	}
	return m.files[path]
}

// wanted returns the requirements of the module own, by module path, with replace lines applied. They are what own would get if it were
// built in its own folder, with any go.work that includes it.
func (m manifests) wanted(own manifest) map[string]listedModule {
	var work manifest
	for dir := own.dir; work.Use == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		work = m.read("work", dir)
	}
	var files []manifest
	for _, use := range work.Use {
		files = append(files, m.read("mod", resolve(work.dir, use)))
	}
	if folderOf(files, own.Module.Path) == "" {
		files, work = []manifest{own}, manifest{}
	}

	all := map[string]listedModule{}
	for _, r := range own.Require {
		all[r.Path] = listedModule{Path: r.Path, Version: r.Version}
	}
	for _, f := range append(files, work) { // go.work comes last, so that its replace lines win
		for _, r := range f.Replace {
			if required := all[r.Old.Path]; r.Old.Version == "" || r.Old.Version == required.Version {
				target := listedModule{Path: r.New.Path, Version: r.New.Version, Dir: m.locate(resolve(f.dir, r.New.Path))}
				all[r.Old.Path] = listedModule{Path: r.Old.Path, Version: required.Version, Replace: &target}
			}
		}
	}
	for _, f := range files {
		all[f.Module.Path] = listedModule{Path: f.Module.Path, Dir: m.locate(f.dir)}
	}
	return all
}

// dependencies compares the module versions in built with the requirements of each local module. The packages in today, which come from the
// working tree, determine the local modules.
func (m manifests) dependencies(today, built []pkg) (all []Dependency) {
	base := m.locate(today[len(today)-1].Module.Dir)
	for _, local := range localModules(today) {
		own := m.read("mod", local.Dir)
		wanted := m.wanted(own)
		delete(wanted, stormwatchModule)
		// The empty path stands for the standard library, and for a module that the commit lacks.
		delete(wanted, "")
		for _, p := range built {
			if w, ok := wanted[p.Module.Path]; ok {
				isReplaced := w.source().Version == "" || w.source().Path != w.Path
				all = append(all, Dependency{own.Module.Path, w.Path, w.describe(base), p.Module.describe(base), isReplaced})
				delete(wanted, w.Path)
			}
		}
	}
	return all
}

// missed describes the dependencies that were built in a different version than the user's module requires, where that can hide a change.
// It can if the other revision requires something else, or if the requirement is a fork or a folder that the build does not use.
func missed(build, other []Dependency) (lines []string) {
	for _, d := range build {
		if d.Built != d.Wanted && (d.isReplaced || !slices.ContainsFunc(other, d.asksSame)) {
			lines = append(lines, d.String())
		}
	}
	return lines
}

func (d Dependency) asksSame(other Dependency) bool {
	return d.Of == other.Of && d.Path == other.Path && d.Wanted == other.Wanted
}
