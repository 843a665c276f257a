package workspace

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// project is the user's module or workspace.
type project struct {
	root     manifest // the go.work, or else the go.mod
	modules  []manifest
	defaults arguments // the flags in GOFLAGS
}

func loadProject(ctx context.Context, goCommand gobuild.Command) (p project, err error) {
	env, err := query[struct{ GOMOD, GOWORK, GOFLAGS string }](ctx, goCommand, "env", "-json", "GOMOD", "GOWORK", "GOFLAGS")
	if err != nil {
		return p, err
	}
	p.defaults, err = parseArguments(strings.Fields(env.GOFLAGS))
	if err != nil {
		return p, fmt.Errorf("GOFLAGS: %w", err)
	}

	if env.GOWORK == "" || env.GOWORK == "off" {
		if env.GOMOD == "" || env.GOMOD == os.DevNull {
			return p, fmt.Errorf("no go.mod in %s or above it: run this command in the module that you want to test", goCommand.Dir)
		}
		p.root, err = readManifest("mod", env.GOMOD)
		p.modules = []manifest{p.root}
		return p, err
	}

	p.root, err = readManifest("work", env.GOWORK)
	if err != nil {
		return p, err
	}
	for _, use := range p.root.Use {
		m, err := readManifest("mod", filepath.Join(resolve(p.root.dir, use), "go.mod"))
		if err != nil {
			return p, err
		}
		p.modules = append(p.modules, m)
	}
	return p, nil
}

func (p project) hasStormwatch() bool {
	return slices.ContainsFunc(p.modules, func(m manifest) bool { return m.isStormwatch() || m.required(stormwatchModule) != "" })
}

// needsWorkspace reports whether the tests need a generated go.work. They do if the project lacks Stormwatch, or has it only through a
// go.work, whose module versions may be incompatible with Stormwatch's.
func (p project) needsWorkspace() bool {
	if len(p.modules) > 1 && slices.ContainsFunc(p.modules, manifest.isStormwatch) {
		return !p.isVendored()
	}
	return !p.hasStormwatch()
}

func (p project) isVendored() bool { return exists(filepath.Join(p.root.dir, "vendor", "modules.txt")) }

func (p project) hasModule(path string) bool {
	return slices.ContainsFunc(p.modules, func(m manifest) bool { return m.Module.Path == path })
}

// localModules returns the folders of the project's modules, and those that its replace lines name, except for Stormwatch's.
func (p project) localModules() (dirs []string) {
	for _, m := range p.modules {
		dirs = append(dirs, m.dir)
	}
	for _, m := range append([]manifest{p.root}, p.modules...) {
		for _, r := range m.Replace {
			if r.New.Version == "" && r.Old.Path != stormwatchModule {
				dirs = append(dirs, resolve(m.dir, r.New.Path))
			}
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// findStormwatch returns the go.mod of the clone that the user has named, or else of this program's sources.
func (b *build) findStormwatch(ctx context.Context) (m manifest, err error) {
	dir := resolve(b.dir, b.clone)
	if b.clone == "" {
		dir, err = ownSources(ctx, gobuild.Command{Dir: b.scratch, Env: []string{"GOWORK=off"}})
		if err != nil {
			return m, fmt.Errorf("cannot find the sources that this command was built from; get Stormwatch's repository with "+
				"git clone, and name a clone with --clone DIR: %w", err)
		}
	}

	if path := filepath.Join(dir, "go.mod"); exists(path) {
		m, err = readManifest("mod", path)
	}
	if err == nil && !m.isStormwatch() {
		err = fmt.Errorf("%s has no go.mod of %s: name the root of a clone with --clone DIR", dir, stormwatchModule)
	}
	return m, err
}

// ownSources returns the folder from which this package was compiled. If that is gone or unknown, it downloads the same version.
func ownSources(ctx context.Context, goCommand gobuild.Command) (string, error) {
	_, file, _, _ := runtime.Caller(0)
	if filepath.IsAbs(file) && exists(file) {
		return filepath.Join(file, "..", "..", ".."), nil
	}

	version := ownVersion()
	if !strings.HasPrefix(version, "v") || strings.HasSuffix(version, "+dirty") {
		return "", fmt.Errorf("its version is %s", version)
	}
	download, err := query[struct{ Dir string }](ctx, goCommand, "mod", "download", "-json", stormwatchModule+"@"+version)
	if err != nil {
		return "", fmt.Errorf("version %s: %w", version, err)
	}
	return download.Dir, nil
}

func ownVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(info.Deps, &info.Main) {
			if m.Path == stormwatchModule && m.Replace == nil {
				return m.Version
			}
		}
	}
	return "unknown"
}
