package workspace

import (
	"context"
	"errors"
	"fmt"
	"go/version"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// lineMark ends each line of go.work that Init has written. All other lines are the user's.
const lineMark = "// stormwatch init"

var markedLineRE = regexp.MustCompile(`(?m)^.*` + lineMark + `[ \t\r]*$\n?`)

// Folder is the folder that [Init] creates. The service's go.mod is in its parent.
type Folder struct {
	// Dir is the folder's absolute path, and Source is the absolute path of Stormwatch's source.
	Dir, Source string
	// CopyRoot is set if the folder is in an exported copy of a commit, where git's ignore rules do not apply. It is the root of that copy.
	CopyRoot string

	// followsOuterWork makes the folder follow a go.work above the service's repository.
	followsOuterWork bool
}

// IsFromInit reports whether Init has created the folder.
func (f Folder) IsFromInit() bool { return f.fileContains("go.mod", createdMark) }

// FailuresDir is the subfolder whose schedules the skeleton's test runs.
const FailuresDir = "testdata/failures"

// namesFailuresDir matches a line of Go that has FailuresDir as a string, outside a comment.
var namesFailuresDir = regexp.MustCompile(`(?m)^(?:/?[^/\n])*"` + FailuresDir + `"`)

// RunsFailures reports whether a test in the folder runs the schedules in [FailuresDir]. The test of an earlier Init does not.
func (f Folder) RunsFailures() bool {
	tests, _ := fs.Glob(os.DirFS(f.Dir), "*_test.go") // the pattern is valid
	return slices.ContainsFunc(tests, func(name string) bool {
		content, _ := os.ReadFile(filepath.Join(f.Dir, name)) // an unreadable test runs nothing
		return namesFailuresDir.Match(content)
	})
}

// IsSkeleton reports whether the user has yet to write the function that starts the code in the folder's main.go.
func (f Folder) IsSkeleton() bool { return f.unwrittenFunction() != "" }

// unwrittenFunction returns the name of that function, or "" if the user has written it.
func (f Folder) unwrittenFunction() string {
	content, _ := os.ReadFile(filepath.Join(f.Dir, "main.go")) // a missing file is no skeleton
	if match := unwritten.FindSubmatch(content); match != nil {
		return string(match[1])
	}
	return ""
}

func (f Folder) fileContains(name, text string) bool {
	content, _ := os.ReadFile(filepath.Join(f.Dir, name)) // a missing file contains nothing
	return strings.Contains(string(content), text)
}

func (f Folder) workPath() string { return filepath.Join(f.Dir, "go.work") }

func (f Folder) isIgnored(ctx context.Context, file string) bool {
	isCopy := f.CopyRoot != ""
	return !isCopy && exec.CommandContext(ctx, "git", "-C", filepath.Dir(file), "check-ignore", "-q", filepath.Base(file)).Run() == nil
}

// isAboveRepository reports whether the root of a repository, or of its copy, lies between the service and a file in a parent folder.
func (f Folder) isAboveRepository(file string) bool {
	for dir := filepath.Dir(f.Dir); len(dir) > len(filepath.Dir(file)); dir = filepath.Dir(dir) {
		if dir == f.CopyRoot || exists(filepath.Join(dir, ".git")) {
			return true
		}
	}
	return false
}

// currentFolder returns the folder of the workspace that the go command uses in dir, and whether Init has created it. An empty dir means
// the current directory.
func currentFolder(ctx context.Context, dir string) (f Folder, isFromInit bool) {
	// Ignore the error, because a prebuilt program needs no Go toolchain.
	work, _ := gobuild.Command{Dir: dir}.Run(ctx, "env", "GOWORK")
	f = Folder{Dir: filepath.Dir(work), Source: filepath.Join(filepath.Dir(work), linkName)}
	return f, work == f.workPath() && f.IsFromInit()
}

// CheckGate returns an error if the current workspace was created by Init, and a comparison with an earlier commit could pass in it without
// testing the change. That includes the error of [CheckWork].
func CheckGate(ctx context.Context) error {
	f, isFromInit := currentFolder(ctx, "")
	switch {
	case !isFromInit:
		return nil
	case f.IsSkeleton():
		return fmt.Errorf("write the function %s in stormwatch/main.go first: it must start your etcd code", f.unwrittenFunction())
	case f.isIgnored(ctx, f.workPath()):
		return errors.New("git ignores stormwatch/go.work, but the old build needs that of its own commit: add it with git add -f")
	}
	return CheckWork(ctx)
}

// CheckWork returns an error if the current workspace was created by Init, and its go.work is out of date. A build in it could then have
// other dependencies than the service has.
func CheckWork(ctx context.Context) error { return checkWorkIn(ctx, "") }

func checkWorkIn(ctx context.Context, dir string) error {
	f, isFromInit := currentFolder(ctx, dir)
	if !isFromInit {
		return nil
	}
	// go test repeats a cached pass unless a file has changed that the test has looked at, and whose path begins with the folder of the
	// test's module. So look at the service's files through such a path, which filepath.Join would shorten.
	for _, name := range []string{"go.mod", "go.work"} {
		_, _ = os.Stat(f.Dir + "/../" + name)
	}

	_, changes, err := f.renewedWork(ctx)
	if len(changes) > 0 && !f.matchesOuterWork(ctx) {
		return fmt.Errorf("stormwatch/go.work does not match your service, so a change could go untested; "+
			"run stormwatch init to update it:\n  %s", strings.Join(changes, "\n  "))
	}
	return err
}

// matchesOuterWork reports whether the folder's go.work is up to date with a go.work above the repository. Earlier releases of Init wrote
// such a file, and it hides no change.
func (f Folder) matchesOuterWork(ctx context.Context) bool {
	f.followsOuterWork = true
	_, changes, err := f.renewedWork(ctx)
	return err == nil && len(changes) == 0
}

// RenewWork makes the folder's go.work match the service.
func (f Folder) RenewWork(ctx context.Context) error {
	work, _, err := f.renewedWork(ctx)
	if err != nil {
		return err
	}
	return os.WriteFile(f.workPath(), work, 0o644)
}

// renewedWork returns the go.work that the folder should have: the user's lines, and then those that the service needs. The changes list
// how it differs from the present file, each line with a + or a -. Order, layout and comments do not count.
func (f Folder) renewedWork(ctx context.Context) (work []byte, changes []string, err error) {
	wanted, err := f.wantedWork(ctx)
	if err != nil {
		return nil, nil, err
	}
	content, err := os.ReadFile(f.workPath())
	if errors.Is(err, os.ErrNotExist) {
		content = []byte(skeleton{}.file("go.work"))
	} else if err != nil {
		return nil, nil, err
	}
	present, _, err := f.editWork(ctx, content)
	if err != nil {
		return nil, nil, err
	}

	if version.Compare("go"+present.Go, "go"+wanted.Go) < 0 {
		changes = append(changes, "+ go "+wanted.Go)
	} else {
		wanted.Go = present.Go
	}
	users, text, err := f.editWork(ctx, markedLineRE.ReplaceAll(content, nil), "-go="+wanted.Go)
	if err != nil {
		return nil, nil, err
	}

	work = []byte(text + "\n\n")
	for _, line := range wanted.lines() {
		if i := slices.IndexFunc(users.lines(), line.hasSameSubject); i >= 0 {
			return nil, nil, fmt.Errorf("your line %q in stormwatch/go.work takes the place of %q, which the service needs: "+
				"remove yours, and run stormwatch init", users.lines()[i], line)
		}
		if !slices.Contains(present.lines(), line) {
			changes = append(changes, "+ "+line.String())
		}
		work = fmt.Appendln(work, line, lineMark)
	}
	for _, line := range present.lines() {
		if !slices.Contains(append(wanted.lines(), users.lines()...), line) {
			changes = append(changes, "- "+line.String())
		}
	}
	return work, changes, nil
}

// wantedWork returns what the folder's go.work needs for today's service. The versions are those that stormwatch test would use.
func (f Folder) wantedWork(ctx context.Context) (work manifest, err error) {
	b := build{arguments: arguments{clone: f.Source}, notes: io.Discard}
	b.goCommand = gobuild.Command{Dir: filepath.Dir(f.Dir), Env: []string{"GOWORK=auto"}}
	service, err := readService(b.goCommand.Dir)
	if err != nil {
		return work, err
	}
	// Skip the service's go.work if git ignores it, or if it is above the repository. Such a file belongs to one developer, so the result
	// would differ between clones.
	p := project{root: service}
	path, _ := b.goCommand.Run(ctx, "env", "GOWORK")
	skipsOuterWork := path != "" && !f.followsOuterWork && f.isAboveRepository(path)
	if !skipsOuterWork && !f.isIgnored(ctx, path) {
		if p, err = loadProject(ctx, b.goCommand); err != nil {
			return work, err
		}
	}
	p.modules = slices.DeleteFunc(p.modules, func(m manifest) bool { return m.dir == f.Dir || m.Module == service.Module })
	// Always include the service, even if its own go.work does not list it.
	p.modules = slices.Insert(p.modules, 0, service)
	if p, err = b.enterWorkspace(ctx, p); err != nil {
		return work, err
	}

	work = manifest{dir: f.Dir, Go: p.goVersion(), Use: []string{"."}, Replace: p.workReplacements()}
	for _, m := range p.modules {
		if m.isStormwatch() {
			m.dir = linkName
		}
		work.Use = append(work.Use, m.dir)
	}
	return work, nil
}

// editWork applies the flags of go work edit to the content of the folder's go.work, and returns the result both parsed and as text.
func (f Folder) editWork(ctx context.Context, content []byte, flags ...string) (m manifest, text string, err error) {
	scratch, err := os.MkdirTemp("", "stormwatch-init-")
	if err != nil {
		return m, "", err
	}
	defer os.RemoveAll(scratch)
	if err := os.WriteFile(filepath.Join(scratch, "go.work"), content, 0o600); err != nil {
		return m, "", err
	}

	goCommand := gobuild.Command{Dir: scratch, Env: []string{"GOWORK=off"}}
	if m, err = parseManifest("work", "go.work", content); err != nil {
		return m, "", fmt.Errorf("correct or delete stormwatch/go.work, and run stormwatch init: %w", err)
	}
	m.dir = f.Dir
	text, err = goCommand.Run(ctx, slices.Concat([]string{"work", "edit", "-print"}, flags, []string{"go.work"})...)
	return m, text, err
}

// workLine is a line of a go.work. Its subject is the part that another line must not repeat, such as "replace example.com/lib".
type workLine struct{ subject, rest string }

func (l workLine) String() string { return l.subject + l.rest }

func (l workLine) hasSameSubject(other workLine) bool { return l.subject == other.subject }

// lines returns the use and replace lines of a go.work, with relative paths.
func (m manifest) lines() (all []workLine) {
	for _, u := range m.Use {
		all = append(all, workLine{subject: "use " + m.relative(u)})
	}
	for _, r := range m.Replace {
		target := r.New.Path + " " + r.New.Version
		if r.New.Version == "" {
			target = m.relative(r.New.Path)
		}
		all = append(all, workLine{"replace " + r.Old.Path, " " + strings.TrimSpace(r.Old.Version+" => "+target)})
	}
	return all
}

// relative returns the path of a folder relative to the manifest, in the syntax of a go.work.
func (m manifest) relative(path string) string {
	path, _ = filepath.Rel(m.dir, resolve(m.dir, path)) // cannot fail, since both paths are absolute
	if path != "." && filepath.IsLocal(path) {
		path = "./" + path
	}
	if strings.ContainsAny(path, " \"'`()[]{},") {
		return strconv.Quote(path)
	}
	return path
}
