package workspace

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

	"github.com/stormwatch/stormwatch/internal/atomicfile"
	"golang.org/x/mod/modfile"
)

// enterWorkspace makes goCommand use a workspace in the cache, with the project's modules and Stormwatch. It returns that workspace.
func (b *build) enterWorkspace(ctx context.Context, p project) (project, error) {
	if p.isVendored() {
		vendor := b.relative(filepath.Join(p.root.dir, "vendor"))
		b.notef("cannot use the folder %s in a workspace with Stormwatch: dependencies come from the module cache", vendor)
	}
	if b.clone != "" || !p.hasStormwatch() {
		ours, err := b.findStormwatch(ctx)
		if err != nil {
			return p, err
		}
		p.modules = append(slices.DeleteFunc(p.modules, manifest.isStormwatch), ours)
	}

	original := p
	if i := slices.IndexFunc(p.modules, manifest.isStormwatch); i >= 0 {
		b.noteObstacles(p, p.modules[i])
		p.root.Replace = b.replacements(p, p.modules[i])
	}
	if err := b.useWorkspace(p); err != nil {
		return p, err
	}

	selected := selectVersions(ctx, b.goCommand)
	b.noteVersions(ctx, original, selected)
	p.root.Replace = b.raiseGenproto(p.root.Replace, selected[splitGenproto.Path])
	return p, b.useWorkspace(p)
}

// useWorkspace writes the project's go.work, and gives it to goCommand.
func (b *build) useWorkspace(p project) error {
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
	b.goCommand.Env = append(b.goCommand.Env, "GOWORK="+path)
	return atomicfile.WriteFile(path, content)
}

// goWork returns the project as a go.work that may be in any folder.
func (p project) goWork() string {
	var work strings.Builder
	newest := p.goVersion()
	for _, m := range p.modules {
		fmt.Fprintf(&work, "use %q\n", m.dir)
	}
	fmt.Fprintf(&work, "go %s\n", newest)
	if version.Compare(p.root.Toolchain, "go"+newest) > 0 {
		fmt.Fprintf(&work, "toolchain %s\n", p.root.Toolchain)
	}

	for _, s := range p.root.settings() {
		fmt.Fprintf(&work, "godebug %s=%s\n", s.Key, s.Value)
	}
	for _, r := range p.workReplacements() {
		fmt.Fprintf(&work, "replace %q %s => %q %s\n", r.Old.Path, r.Old.Version, r.New.Path, r.New.Version)
	}
	return work.String()
}

// goVersion returns the newest go line of the project.
func (p project) goVersion() string {
	newest := p.root.Go
	for _, m := range p.modules {
		if version.Compare("go"+m.Go, "go"+newest) > 0 {
			newest = m.Go
		}
	}
	return newest
}

// workReplacements returns the root's replace lines that a go.work may have, with absolute paths.
func (p project) workReplacements() (all []replacement) {
	for _, r := range p.root.Replace {
		if r.Old.Version == "" && p.hasModule(r.Old.Path) {
			continue // a go.mod may replace its own module, but a go.work may not
		}
		if r.New.Version == "" {
			r.New.Path = resolve(p.root.dir, r.New.Path)
		}
		all = append(all, r)
	}
	return all
}

// settings returns godebug lines with which the standard library behaves as under the manifest's own go line. Later ones override earlier.
func (m manifest) settings() []*modfile.Godebug {
	const oldestDefaults = "1.20"
	all := []*modfile.Godebug{{Key: "default", Value: version.Lang("go" + cmp.Or(m.Go, oldestDefaults))}}
	return append(all, m.Godebug...)
}
