package gotest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/stormwatch/stormwatch/internal/atomicfile"
)

// splitGenproto is a version of genproto without the packages that have become modules. Early releases of etcd 3.5 require an older one,
// with which the imports of those packages would be ambiguous.
var splitGenproto = module{Path: "google.golang.org/genproto", Version: "v0.0.0-20230822172742-b8732ec3820d"}

// enterWorkspace makes goCommand use a workspace in the cache, with the project's modules and Stormwatch.
func (b *build) enterWorkspace(ctx context.Context, p project) error {
	if vendor := filepath.Join(p.root.dir, "vendor"); exists(filepath.Join(vendor, "modules.txt")) {
		b.notef("cannot use the folder %s in a workspace with Stormwatch: dependencies come from the module cache", b.relative(vendor))
	}
	if b.clone != "" || !p.hasStormwatch() {
		ours, err := b.findStormwatch(ctx)
		if err != nil {
			return err
		}
		p.root.Replace = b.replacements(p, ours)
		p.modules = append(slices.DeleteFunc(p.modules, manifest.isStormwatch), ours)
	}

	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	content := []byte(p.goWork())
	dir := filepath.Join(cache, "stormwatch", "workspaces", fmt.Sprintf("%.8x", sha256.Sum256(content)))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	path := filepath.Join(dir, "go.work")
	b.goCommand.Env = []string{"GOWORK=" + path}
	return atomicfile.WriteFile(path, content)
}

// replacements returns the replace lines for the workspace, which override those of its modules. They are the root's, but a pin to an
// older version than Stormwatch requires is raised, as a requirement is. A fork stays.
func (b *build) replacements(p project, ours manifest) (all []replacement) {
	seen := map[module]bool{}
	for i, m := range append([]manifest{p.root}, p.modules...) {
		for _, r := range m.Replace {
			if seen[r.Old] || r.Old.Path == stormwatchModule {
				continue
			}
			needed := ours.required(r.Old.Path)
			isPin := r.Old == module{Path: r.New.Path}
			if isPin && isOlder(r.New.Version, needed) {
				b.notef("using %s %s, although a replace line asks for %s", r.Old.Path, needed, r.New.Version)
				r.New.Version = needed
			} else if i > 0 {
				continue
			}
			seen[r.Old] = true
			all = append(all, r)
		}

		genproto := module{Path: splitGenproto.Path, Version: m.required(splitGenproto.Path)}
		if !seen[genproto] && isOlder(genproto.Version, splitGenproto.Version) {
			seen[genproto] = true
			all = append(all, replacement{Old: genproto, New: splitGenproto})
		}
	}
	return all
}

// isOlder compares two versions of a module. It returns false if either is none.
func isOlder(a, b string) bool {
	first, err := semver.NewVersion(strings.TrimPrefix(a, "v"))
	if err != nil {
		return false
	}
	second, err := semver.NewVersion(strings.TrimPrefix(b, "v"))
	return err == nil && first.LessThan(*second)
}

// goWork returns the project as a go.work that may be in any folder.
func (p project) goWork() string {
	var work strings.Builder
	newest := p.root.Go
	for _, m := range p.modules {
		fmt.Fprintf(&work, "use %q\n", m.dir)
		if version.Compare("go"+m.Go, "go"+newest) > 0 {
			newest = m.Go
		}
	}
	fmt.Fprintf(&work, "go %s\n", newest)
	if version.Compare(p.root.Toolchain, "go"+newest) > 0 {
		fmt.Fprintf(&work, "toolchain %s\n", p.root.Toolchain)
	}

	for _, s := range p.root.settings() {
		fmt.Fprintf(&work, "godebug %s=%s\n", s.Key, s.Value)
	}
	for _, r := range p.root.Replace {
		if r.New.Version == "" {
			r.New.Path = resolve(p.root.dir, r.New.Path)
		}
		fmt.Fprintf(&work, "replace %q %s => %q %s\n", r.Old.Path, r.Old.Version, r.New.Path, r.New.Version)
	}
	return work.String()
}

// settings returns godebug lines with which the standard library behaves as under the manifest's own go line. Later ones override earlier.
func (m manifest) settings() []setting {
	const oldestDefaults = "1.20"
	all := []setting{{"default", version.Lang("go" + cmp.Or(m.Go, oldestDefaults))}}
	all = append(all, m.Godebug...)
	return append(all, setting{"asynctimerchan", "0"}) // synctest refuses the timers from before Go 1.23
}
