package workspace

import (
	"cmp"
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// listedModule is a module as go list prints it.
type listedModule struct {
	Path, Version, Dir, GoMod, GoVersion string
	Main                                 bool
	Replace                              *listedModule
}

// source returns the module that provides the code, after any replacement. Its Version is empty if the code is in a local folder.
func (m listedModule) source() listedModule {
	if m.Replace != nil {
		return *m.Replace
	}
	return m
}

// describe names the code of a module by its version, by a fork and its version, or by a folder relative to base.
func (m listedModule) describe(base string) string {
	source := m.source()
	if source.Version != "" {
		return strings.TrimPrefix(source.Path+" "+source.Version, m.Path+" ")
	}
	// base is the folder of the main package's module, which exists in both builds.
	base, _ = filepath.EvalSymlinks(base)
	dir, _ := filepath.EvalSymlinks(source.Dir)
	rel, _ := filepath.Rel(base, cmp.Or(dir, source.Dir))
	return filepath.ToSlash(rel)
}

// pkg is a package as go list prints it.
type pkg struct {
	ImportPath, Dir                                                            string
	Module                                                                     listedModule
	GoFiles, CgoFiles, CFiles, CXXFiles, HFiles, SFiles, SysoFiles, EmbedFiles []string
}

// list returns the packages of the program, the main one last.
func (p Program) list(ctx context.Context, goCmd gobuild.Command, flags ...string) (packages []pkg, err error) {
	const fields = "-json=ImportPath,Dir,Module,GoFiles,CgoFiles,CFiles,CXXFiles,HFiles,SFiles,SysoFiles,EmbedFiles"
	args := slices.Concat([]string{"list", "-deps", "-buildvcs=false", fields}, p.Flags, flags, []string{"--", p.Main})
	out, err := goCmd.Run(ctx, args...)
	for decoder := json.NewDecoder(strings.NewReader(out)); err == nil && decoder.More(); {
		var next pkg
		err = decoder.Decode(&next)
		packages = append(packages, next)
	}
	return packages, err
}

// localModules returns the sources of the modules that have local files.
func localModules(packages []pkg) (modules []listedModule) {
	for _, p := range packages {
		if m := p.Module.source(); p.localFiles() != nil && !slices.Contains(modules, m) {
			modules = append(modules, m)
		}
	}
	return modules
}

func (p pkg) isVendored() bool {
	return p.Module.Path != "" && strings.HasSuffix(filepath.ToSlash(p.Dir), "/vendor/"+p.ImportPath)
}

// localFiles returns the paths of a package's files, unless it is part of Go, of Stormwatch or of a downloaded module.
func (p pkg) localFiles() []string {
	if p.Module.Path == "" || p.Module.Path == stormwatchModule || p.Module.source().Version != "" {
		return nil
	}
	files := slices.Concat(p.GoFiles, p.CgoFiles, p.CFiles, p.CXXFiles, p.HFiles, p.SFiles, p.SysoFiles, p.EmbedFiles)
	for i, name := range files {
		files[i] = filepath.Join(p.Dir, name)
	}
	return files
}
