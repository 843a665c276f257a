package workspace

import (
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

// manifest is a go.mod or a go.work. Its lines are plain values, so that a copy can be changed.
type manifest struct {
	dir           string // the folder that its paths are relative to
	Module        module.Version
	Go, Toolchain string
	Godebug       []*modfile.Godebug
	Use           []string
	Require       []requirement
	Exclude       []module.Version
	Replace       []replacement
}

type replacement struct{ Old, New module.Version }

type requirement struct {
	Path, Version string
	Indirect      bool
}

// readManifest reads a file of the kind "mod" or "work".
func readManifest(kind, path string) (manifest, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return manifest{}, err
	}
	return parseManifest(kind, path, content)
}

func parseManifest(kind, path string, content []byte) (manifest, error) {
	m := manifest{dir: filepath.Dir(path)}
	if kind == "work" {
		work, err := modfile.ParseWork(path, content, nil)
		if err != nil {
			return m, err
		}
		for _, use := range work.Use {
			m.Use = append(m.Use, use.Path)
		}
		m.add(&modfile.File{Go: work.Go, Toolchain: work.Toolchain, Godebug: work.Godebug, Replace: work.Replace})
		return m, nil
	}

	file, err := modfile.Parse(path, content, nil)
	if err == nil {
		m.add(file)
	}
	return m, err
}

// add copies the lines of a parsed file.
func (m *manifest) add(file *modfile.File) {
	if file.Module != nil {
		m.Module = file.Module.Mod
	}
	if file.Go != nil {
		m.Go = file.Go.Version
	}
	if file.Toolchain != nil {
		m.Toolchain = file.Toolchain.Name
	}
	m.Godebug = file.Godebug
	for _, r := range file.Require {
		m.Require = append(m.Require, requirement{r.Mod.Path, r.Mod.Version, r.Indirect})
	}
	for _, e := range file.Exclude {
		m.Exclude = append(m.Exclude, e.Mod)
	}
	for _, r := range file.Replace {
		m.Replace = append(m.Replace, replacement{r.Old, r.New})
	}
}

// required returns the required version of a module, or "".
func (m manifest) required(path string) string {
	for _, r := range m.Require {
		if r.Path == path {
			return r.Version
		}
	}
	return ""
}

// imports reports whether the module requires another one directly.
func (m manifest) imports(path string) bool {
	return slices.ContainsFunc(m.Require, func(r requirement) bool { return r.Path == path && !r.Indirect })
}

func (m manifest) isStormwatch() bool { return m.Module.Path == stormwatchModule }
