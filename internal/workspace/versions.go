package workspace

import (
	"cmp"
	"context"
	"encoding/json"
	"go/version"
	"slices"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

const (
	etcdClient = "go.etcd.io/etcd/client/v3"
	// changedClient is the first version of etcd's client with breaking changes. The document editsPage lists the edits that older code may
	// need.
	changedClient = "v3.7.0-0"
	editsPage     = "docs/reference/init.md#edits-for-etcd-37"
)

// clientModules are the modules whose version changes how code behaves under faults.
var clientModules = []string{etcdClient, "google.golang.org/grpc"}

var splitGenproto = module.Version{Path: gobuild.Genproto, Version: gobuild.SplitGenproto}

// selection is a module of a build, as go list prints it.
type selection struct {
	Path, Version string
	Replace       *module.Version
}

// used returns the module whose code is built.
func (s selection) used() module.Version { return *cmp.Or(s.Replace, new(s.required())) }

// required returns the module before any replacement.
func (s selection) required() module.Version { return module.Version{Path: s.Path, Version: s.Version} }

// selectVersions returns the versions that the go command selects for genproto and for clientModules, by module path. It ignores errors,
// which go test will report.
func selectVersions(ctx context.Context, goCommand gobuild.Command) map[string]selection {
	out, _ := goCommand.Run(ctx, append([]string{"list", "-m", "-e", "-json", "-mod=readonly", splitGenproto.Path}, clientModules...)...)
	selected := map[string]selection{}
	for decoder := json.NewDecoder(strings.NewReader(out)); ; {
		var s selection
		if decoder.Decode(&s) != nil {
			return selected
		}
		selected[s.Path] = s
	}
}

// noteVersions prints a note for each of clientModules that the tests use in a newer version than one of the user's modules requires.
func (b *build) noteVersions(ctx context.Context, p project, selected map[string]selection) {
	for _, m := range p.modules {
		if m.isStormwatch() {
			continue
		}
		for _, path := range clientModules {
			own := p.root.replaced(m.replaced(module.Version{Path: path, Version: b.requiredVersion(ctx, m, path)}))
			used := selected[path].used()
			if isOlder(own.Version, used.Version) {
				b.notef("the tests use %s %s, but %s has %s", used.Path, used.Version, m.Module.Path, own.Version)
			}
			if path == etcdClient && needsEdits(own.Version, used.Version) {
				b.hasOldClient = true
			}
		}
	}
}

func needsEdits(own, used string) bool {
	return isOlder(own, changedClient) && isOlder(changedClient, used)
}

// requiredVersion returns the version of the module path that m requires, or "". Before Go 1.17, a go.mod does not list all indirect
// dependencies, so it then runs go list.
func (b *build) requiredVersion(ctx context.Context, m manifest, path string) string {
	if m.required(path) != "" || version.Compare("go"+m.Go, "go1.17") >= 0 {
		return m.required(path)
	}
	alone := gobuild.Command{Dir: m.dir, Env: append(slices.Clip(b.goCommand.Env), "GOWORK=off")}
	return selectVersions(ctx, alone)[path].Version
}

// replaced applies the manifest's replace lines to a required module, and returns the result.
func (m manifest) replaced(required module.Version) module.Version {
	for _, old := range []module.Version{required, {Path: required.Path}} {
		if i := slices.IndexFunc(m.Replace, func(r replacement) bool { return r.Old == old }); i >= 0 && required.Version != "" {
			return m.Replace[i].New
		}
	}
	return required
}

// raiseGenproto adds a replace line that upgrades genproto, if the selected version is older than gobuild.SplitGenproto.
func (b *build) raiseGenproto(all []replacement, selected selection) []replacement {
	if !isOlder(selected.used().Version, splitGenproto.Version) {
		return all
	}
	b.notef("using %s %s, since %s would make imports ambiguous", selected.Path, splitGenproto.Version, selected.used().Version)
	all = slices.DeleteFunc(all, func(r replacement) bool { return r.Old == selected.required() })
	return append(all, replacement{Old: selected.required(), New: splitGenproto})
}

// replacements returns the replace lines for the generated workspace, which override the lines of its modules. They are the lines of the
// project's go.work or go.mod. A line that pins a module to an older version than Stormwatch requires is raised to that version. A line
// that selects a fork is not changed.
func (b *build) replacements(p project, ours manifest) (all []replacement) {
	seen := map[module.Version]bool{}
	for i, m := range append([]manifest{p.root}, p.modules...) {
		for _, r := range m.Replace {
			if seen[r.Old] || r.Old.Path == stormwatchModule {
				continue
			}
			needed := ours.required(r.Old.Path)
			isPin := r.Old == module.Version{Path: r.New.Path}
			if isPin && isOlder(r.New.Version, needed) {
				b.notef("using %s %s, although a replace line asks for %s", r.Old.Path, needed, r.New.Version)
				r.New.Version = needed
			} else if i > 0 {
				continue
			}
			seen[r.Old] = true
			all = append(all, r)
		}
	}
	return all
}

// noteObstacles prints a note for each exclude or replace line of the user that keeps out a version which Stormwatch requires. Such lines
// are deliberate, so they are not overridden.
func (b *build) noteObstacles(p project, ours manifest) {
	for _, r := range ours.Require {
		needed := module.Version{Path: r.Path, Version: r.Version}
		for _, m := range p.modules {
			used := p.root.replaced(m.replaced(needed))
			isOldFork := used.Path != needed.Path && isOlder(used.Version, needed.Version)
			if isOldFork || slices.Contains(m.Exclude, needed) {
				b.notef("Stormwatch needs %s %s, which %s excludes or replaces: if the build fails, remove that line for these tests",
					needed.Path, needed.Version, m.Module.Path)
			}
		}
	}
}

// isOlder reports whether version a is older than b. It returns false if either is not a semantic version.
func isOlder(a, b string) bool { return semver.IsValid(a) && semver.Compare(a, b) < 0 }
