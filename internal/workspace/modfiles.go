package workspace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// read reads the commit's version of a file. kind is mod or work. The result is empty if the commit lacks the file.
func (c *checkout) read(kind, path string) (manifest, error) {
	return readIfPresent(kind, c.oldPath(path), filepath.Dir(path))
}

// readIfPresent reads a file whose paths are relative to dir. The result is empty if the file is missing.
func readIfPresent(kind, path, dir string) (m manifest, err error) {
	if exists(path) {
		m, err = readManifest(kind, path)
	}
	m.dir = dir
	return m, err
}

// readWork reads the commit's go.work. If there is none, it uses the go.work of the working tree, since that file is often not committed.
// todays is what go env prints for GOWORK.
func (c *checkout) readWork(todays string) (manifest, error) {
	goSearches := os.Getenv("GOWORK") == ""
	for dir := c.main.Module.Dir; goSearches && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if path := filepath.Join(dir, "go.work"); exists(c.oldPath(path)) {
			return c.read("work", path)
		}
	}
	if !filepath.IsAbs(todays) { // GOWORK is empty or "off"
		return manifest{}, nil
	}
	if err := c.borrow(todays); err != nil {
		return manifest{}, err
	}
	return c.read("work", todays)
}

// readMainModules reads the go.mod of the program, and then those of the other modules that a workspace uses.
func (c *checkout) readMainModules(work manifest) (mains []manifest, err error) {
	dirs := []string{c.main.Module.Dir}
	for _, use := range work.Use {
		dirs = append(dirs, resolve(work.dir, use))
	}
	for _, dir := range dirs {
		f, err := c.read("mod", filepath.Join(dir, "go.mod"))
		if err != nil {
			return nil, err
		}
		if name := f.Module.Path; name != "" && name != stormwatchModule && folderOf(mains, name) == "" {
			mains = append(mains, f)
		}
	}
	if len(mains) == 0 {
		return nil, errors.New("its go.mod names no module")
	}
	return mains, nil
}

// folderOf returns the folder of a module in the working tree; empty if it is not among the files.
func folderOf(files []manifest, module string) string {
	if i := slices.IndexFunc(files, func(f manifest) bool { return f.Module.Path == module }); i >= 0 {
		return files[i].dir
	}
	return ""
}

// replacements returns the replace lines for the generated go.work, as a map from the left side to the right side. It also returns the
// go.mod of each local module.
func (c *checkout) replacements(mains []manifest, work manifest) (replace map[string]string, local []manifest) {
	source := c.stormwatch.source()
	replace = map[string]string{stormwatchModule: source.Path + " " + source.Version}
	if source.Version == "" {
		replace[stormwatchModule] = strconv.Quote(source.Dir)
	}

	local = slices.Clone(mains)
	for _, f := range append(slices.Clip(mains), work) { // go.work comes last, so that its replace lines win
		for _, r := range f.Replace {
			switch from := r.Old.Path + " " + r.Old.Version; {
			case r.Old.Path == stormwatchModule, folderOf(mains, r.Old.Path) != "":
			case r.New.Version != "":
				replace[from] = r.New.Path + " " + r.New.Version
			default:
				dir := resolve(f.dir, r.New.Path)
				replace[from] = strconv.Quote(c.oldPath(dir))
				goMod := filepath.Join(dir, "go.mod")
				if _, isStub := within(c.main.Module.Dir, dir); isStub && c.lacksModule || c.isIgnored(goMod) {
					_ = c.borrow(goMod) // go needs it even if nothing imports the module
				}
				target, _ := c.read("mod", goMod) // go reports the error, if it matters
				local = append(local, target)
			}
		}
	}

	// Go reads the go.mod of each required version, even of a module in the workspace. A go.work may replace such a module only for a
	// specific version, so add a line for each.
	for _, f := range local {
		for _, r := range f.Require {
			if dir := folderOf(mains, r.Path); dir != "" {
				replace[r.Path+" "+r.Version] = strconv.Quote(c.oldPath(dir))
			}
		}
	}
	return replace, local
}

// noteRequirements fills c.required. If the commit lacks the main module, its go.mod (local[0]) comes from the working tree. That file is
// then edited, so that it does not force newer versions on the old code.
func (c *checkout) noteRequirements(ctx context.Context, local []manifest) error {
	for _, f := range local {
		goMod, _ := within(c.repo, filepath.Join(f.dir, "go.mod"))
		isTodays := slices.Contains(c.borrowed, goMod) || c.oldPath(f.dir) == f.dir
		for _, r := range f.Require {
			if !isTodays {
				c.required[r.Path] = append(c.required[r.Path], r.Version)
			}
		}
	}
	if !c.lacksModule {
		return nil
	}

	args := []string{"mod", "edit", "-fmt"}
	for _, r := range local[0].Require {
		if old := c.required[r.Path]; old != nil {
			args = append(args, "-require="+r.Path+"@"+old[0])
		} else if r.Indirect {
			args = append(args, "-droprequire="+r.Path)
		}
	}
	_, err := gobuild.Command{}.Run(ctx, append(args, c.oldPath(c.main.Module.GoMod))...)
	return err
}

// writeWorkspace writes go.work and go.work.sum, and the module in the folder pin, which requires the current version of Stormwatch.
func (c *checkout) writeWorkspace(ctx context.Context) error {
	env, err := gobuild.Command{}.Run(ctx, "env", "GOVERSION", "GOWORK")
	if err != nil {
		return err
	}
	toolchain, todaysWork, _ := strings.Cut(env, "\n")
	work, err := c.readWork(todaysWork)
	if err != nil {
		return err
	}
	mains, err := c.readMainModules(work)
	if err != nil {
		return err
	}
	replace, local := c.replacements(mains, work)
	if err := c.noteRequirements(ctx, local); err != nil {
		return err
	}

	versions := []string{"go" + c.stormwatch.GoVersion, "go" + work.Go}
	lines := []string{"use ./pin"}
	for _, f := range mains {
		versions = append(versions, "go"+f.Go)
		lines = append(lines, fmt.Sprintf("use %q", c.oldPath(f.dir)))
	}
	goLine := "go " + strings.TrimPrefix(slices.MaxFunc(versions, version.Compare), "go")
	lines = append(lines, goLine)
	if version.IsValid(toolchain) {
		lines = append(lines, "toolchain "+toolchain)
	}
	// In a workspace, go ignores the godebug lines of go.mod, so copy them.
	if work.Use == nil {
		work.Godebug = mains[0].Godebug
	}
	for _, setting := range work.Godebug {
		lines = append(lines, "godebug "+setting.Key+"="+setting.Value)
	}
	for from, to := range replace {
		lines = append(lines, "replace "+from+" => "+to)
	}

	pin := []string{"module stormwatch.invalid/pin", goLine, "require " + stormwatchModule + " " + cmp.Or(c.stormwatch.Version, "v0.0.0")}
	// Go reads the go.mod of each module that a main module requires, and those files can raise further versions. So if Stormwatch is a
	// main module in today's build, pin must repeat its requirements, or the old build would get lower versions.
	if c.stormwatch.Main {
		ours, err := readIfPresent("mod", c.stormwatch.GoMod, c.stormwatch.Dir)
		if err != nil {
			return err
		}
		for _, r := range ours.Require {
			pin = append(pin, "require "+r.Path+" "+r.Version)
		}
	}
	return errors.Join(
		c.write("go.work", lines...),
		c.write("go.work.sum", c.checksums(local, todaysWork)...),
		os.Mkdir(filepath.Join(c.dir, "pin"), 0o755),
		c.write("pin/go.mod", pin...),
	)
}

// checksums returns the contents of the go.sum and go.work.sum files, from the working tree, Stormwatch and the commit. With these
// sums, the old build needs no checksum database for a module that today's build has too.
func (c *checkout) checksums(local []manifest, todaysWork string) (contents []string) {
	paths := []string{filepath.Join(c.main.Module.Dir, "go.sum"), filepath.Join(c.stormwatch.Dir, "go.sum"), todaysWork + ".sum"}
	for _, f := range local {
		paths = append(paths, c.oldPath(filepath.Join(f.dir, "go.sum")))
	}
	for _, path := range paths {
		content, _ := os.ReadFile(path) // go looks up any sum that is missing
		contents = append(contents, string(content))
	}
	return contents
}

func (c *checkout) write(name string, lines ...string) error {
	return os.WriteFile(filepath.Join(c.dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}
