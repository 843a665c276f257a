package workspace

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// This file prepares the build of a program as it was in a git commit, but with the current version of Stormwatch. Begin reading at
// [Program.Checkout]. In this code, "today's" means from the working tree, and "old" means from the commit. It writes only to one
// folder:
//
//	tree/     the files of the commit
//	go.work   uses the modules in tree/, and redirects each replacement that pointed into the working tree
//	pin/      a module that requires today's Stormwatch
//
// In a workspace, the old go.mod needs no edit and need not be tidy. An overlay on the working tree would not do: it matches paths by
// their spelling, so behind a symbolic link go would silently compile today's file.

const stormwatchModule = "github.com/stormwatch/stormwatch"

// Program is a main package that the go command can build from the current folder, with the flags and the environment of its build.
type Program struct {
	Main       string
	Flags, Env []string
	// UsesTodaysAdapter makes Checkout take the adapter from the working tree, even if the commit has one.
	UsesTodaysAdapter bool
}

// checkout is the copy of a commit.
type checkout struct {
	// repo is the root of the user's working tree. dir is the output folder, and tree is its subfolder with the files of the commit.
	repo, dir, tree string
	// today has the program's packages as built from the working tree. main is its main package, and stormwatch is the Stormwatch module
	// that it uses.
	today      []pkg
	main       pkg
	stormwatch listedModule
	// lacksModule means that the commit has no go.mod for the main package.
	lacksModule bool
	// borrowed are the files that were copied into tree from the working tree. unfetched are the submodules that could not be exported. The
	// paths are relative to tree.
	borrowed, unfetched []string
	// required has the versions of each module that the commit requires.
	required map[string][]string
	// goMods are the commit's go.mod files.
	goMods []string
	// isIgnored reports whether git ignores a file of the working tree.
	isIgnored func(file string) bool
}

// Checkout copies a commit to the empty folder dir, and returns the go command that builds the program there with -mod=readonly. The notes
// list whatever does not come from the commit, other than Stormwatch. They are returned with an error too, since they may explain it.
func (p Program) Checkout(ctx context.Context, commit, dir string) (goCmd gobuild.Command, notes []string, err error) {
	c, err := p.newCheckout(ctx, dir)
	if err != nil {
		return goCmd, nil, err
	}
	if err := c.export(ctx, "", commit); err != nil {
		return goCmd, nil, err
	}
	borrowedNote := "the commit lacks these files, so the old build has today's"
	if p.UsesTodaysAdapter {
		borrowedNote = "the old build has today's version of these files"
		if err := c.removeAdapter(); err != nil {
			return goCmd, nil, err
		}
	}
	if err := c.borrowMissing(ctx); err != nil {
		return goCmd, nil, err
	}
	if err := c.borrowInitWork(ctx); err != nil {
		return goCmd, nil, err
	}

	goCmd = gobuild.Command{Dir: c.dir, Env: append(slices.Clip(p.Env), "GOWORK="+filepath.Join(c.dir, "go.work"))}
	var old []pkg
	if err = c.writeWorkspace(ctx); err == nil {
		old, err = p.listOld(ctx, goCmd)
	}
	// The main module's go.mod came from the working tree, and was edited to use the commit's versions. Its code may need its own versions,
	// so retry with those. audit reports the difference.
	if err != nil && c.lacksModule {
		old, err = c.listWithTodaysVersions(ctx, p, goCmd)
	}
	notes = appendNote(notes, borrowedNote, c.borrowed)
	if err != nil {
		notes = appendNote(notes, "the old commits of these submodules have not been fetched", c.unfetched)
		path := c.main.Module.Path
		// Either the commit has this module in another folder, or it has a different module in this folder.
		if isMovedOrRenamed := c.lacksModule == c.hasModule(path); isMovedOrRenamed {
			return goCmd, notes, fmt.Errorf("the module %s was renamed or moved, so the old code does not compile: %w", path, err)
		}
		return goCmd, notes, fmt.Errorf("the old code does not compile: %w", err)
	}

	found, err := c.audit(ctx, old)
	return goCmd, append(notes, found...), err
}

// listOld lists the packages of the old program. If that fails, an old genproto may have made an import ambiguous, so it tries again with a
// newer one. It does not begin with the newer genproto, because that raises other modules above their versions in today's build.
func (p Program) listOld(ctx context.Context, goCmd gobuild.Command) ([]pkg, error) {
	if old, err := p.list(ctx, goCmd, "-mod=readonly"); err == nil {
		return old, nil
	}
	if _, err := goCmd.Run(ctx, "mod", "edit", "-require="+gobuild.Genproto+"@"+gobuild.SplitGenproto, "pin/go.mod"); err != nil {
		return nil, err
	}
	return p.list(ctx, goCmd, "-mod=readonly")
}

// listWithTodaysVersions undoes the edits of the borrowed go.mod, and lists the old program again.
func (c *checkout) listWithTodaysVersions(ctx context.Context, p Program, goCmd gobuild.Command) ([]pkg, error) {
	goMod := c.main.Module.GoMod
	if err := errors.Join(os.Remove(c.oldPath(goMod)), c.borrow(goMod)); err != nil {
		return nil, err
	}
	return p.list(ctx, goCmd, "-mod=readonly")
}

// newCheckout lists the program's packages in the working tree, and finds its git repository.
func (p Program) newCheckout(ctx context.Context, dir string) (c *checkout, err error) {
	c = &checkout{required: map[string][]string{}}
	if c.today, err = p.list(ctx, gobuild.Command{Env: p.Env}); err != nil {
		return nil, fmt.Errorf("the sources of %s are not available in this directory: %w", p.Main, err)
	}
	c.main = c.today[len(c.today)-1]
	i := slices.IndexFunc(c.today, func(p pkg) bool { return p.Module.Path == stormwatchModule })
	isUsersCommand := c.main.Module.Main && c.main.Module.Path != stormwatchModule
	if i < 0 || !isUsersCommand {
		return nil, errors.New("a revision needs your own command, run in its module")
	}
	c.stormwatch = c.today[i].Module

	if c.repo, err = git(ctx, "", nil, "rev-parse", "--show-toplevel"); err != nil {
		return nil, err
	}
	if _, ok := within(c.repo, c.main.Module.Dir); !ok {
		return nil, fmt.Errorf("%s is not in the repository %s", c.main.Module.Dir, c.repo)
	}
	if err := c.checkSuperproject(ctx); err != nil {
		return nil, err
	}
	c.dir, err = filepath.EvalSymlinks(dir)
	c.tree = filepath.Join(c.dir, "tree")
	return c, err
}

// checkSuperproject fails if the repository is a git submodule that has only the user's test command, while the code under test is in the
// superproject.
func (c *checkout) checkSuperproject(ctx context.Context) error {
	superproject, err := git(ctx, c.repo, nil, "rev-parse", "--show-superproject-working-tree")
	if superproject == "" {
		return err
	}

	for _, m := range localModules(c.today) {
		if _, isAdapter := within(c.main.Module.Dir, m.Dir); isAdapter {
			continue
		}
		if _, isInRepo := within(c.repo, m.Dir); isInRepo {
			return nil
		}
		if _, isInSuperproject := within(superproject, m.Dir); isInSuperproject {
			err = fmt.Errorf("your command is in a git submodule, whose commits lack the code in %s, so the old build would have today's; "+
				"move the command to that repository, or compare with a program", m.Dir)
		}
	}
	return err
}

// oldPath maps a path in the working tree to the same path in the copy of the commit. A path outside the repository is returned unchanged.
func (c *checkout) oldPath(path string) string {
	if rel, ok := within(c.repo, path); ok {
		return filepath.Join(c.tree, rel)
	}
	return path
}

// removeAdapter deletes the commit's version of the adapter's packages, so that borrowMissing takes today's. It keeps the commit's go.mod,
// go.work and nested modules, because they decide which code is under test.
func (c *checkout) removeAdapter() (err error) {
	// If the command is at the root of a module, its subfolders may be the whole service.
	mayBeService := c.main.Dir == c.main.Module.Dir && !(Folder{Dir: c.main.Dir}).IsFromInit()
	for _, p := range c.today {
		_, isInAdapterDir := within(c.main.Dir, p.Dir)
		if !isInAdapterDir || p.Module.Path != c.main.Module.Path {
			continue
		}
		if mayBeService && p.Dir != c.main.Dir {
			return errors.New("your command is at the root of its module, so its adapter cannot be told apart from the code under test")
		}
		for _, name := range slices.Concat(c.oldGoFiles(p.Dir), p.EmbedFiles) {
			err = errors.Join(err, c.remove(filepath.Join(p.Dir, name)))
		}
	}
	return err
}

// oldGoFiles returns the names of the Go files that the commit has in a folder of the working tree.
func (c *checkout) oldGoFiles(dir string) []string {
	names, _ := fs.Glob(os.DirFS(c.oldPath(dir)), "*.go") // cannot fail, since the pattern is valid
	return names
}

// borrowMissing copies files from the working tree into the copy of the commit: the program's files that git ignores, and the adapter if
// the commit has none. The adapter is the user's main package with its subfolders. If the commit lacks that package's module, the adapter
// is the whole module, including any new modules in its folder, such as stubs.
func (c *checkout) borrowMissing(ctx context.Context) (err error) {
	if c.isIgnored, err = c.ignoredFiles(ctx); err != nil {
		return err
	}

	var files []string
	own := c.main.Module
	adapterDir := c.main.Dir
	if c.lacksModule = !exists(c.oldPath(own.GoMod)); c.lacksModule {
		files = append(files, own.GoMod)
	}
	// Copy the whole module only if the commit has it nowhere. A module that has merely moved may be the code under test.
	if c.lacksModule && !c.hasModule(own.Path) {
		adapterDir = own.Dir
	}
	hasAdapter := len(c.oldGoFiles(c.main.Dir)) > 0
	// The commit has only the unedited main.go from stormwatch init, which runs none of the service's code.
	if (Folder{Dir: c.oldPath(c.main.Dir)}).IsSkeleton() {
		hasAdapter = false
		if err := c.remove(filepath.Join(c.main.Dir, "main.go")); err != nil {
			return err
		}
	}

	for _, p := range c.today {
		if p.isVendored() || p.localFiles() == nil {
			continue
		}
		_, isInAdapterDir := within(adapterDir, p.Dir)
		isNewModule := !c.hasModule(p.Module.Path) && !exists(c.oldPath(p.Module.GoMod))
		isNewAdapter := !hasAdapter && isInAdapterDir && (p.Module.Path == own.Path || isNewModule)
		for _, file := range append(p.localFiles(), p.Module.GoMod) {
			if isNewAdapter || c.isIgnored(file) {
				files = append(files, file)
			}
		}
	}
	return c.borrow(files...)
}

// borrowInitWork adds a go.work to the commit's copy of the folder that stormwatch init created, if it has none. It takes the working
// tree's file, and regenerates it for the commit's go.mod. Without regenerating, a fork that the change under test adds would be in both
// builds, and its problems would count as old.
func (c *checkout) borrowInitWork(ctx context.Context) error {
	work := filepath.Join(c.main.Module.Dir, "go.work")
	old := Folder{Dir: c.oldPath(c.main.Module.Dir), Source: c.stormwatch.Dir, CopyRoot: c.tree}
	if !old.IsFromInit() || !exists(work) || exists(c.oldPath(work)) {
		return nil
	}
	if err := c.borrow(work); err != nil {
		return err
	}
	return old.RenewWork(ctx)
}

// remove deletes from the copy of the commit the file that corresponds to a path in the working tree, if there is one.
func (c *checkout) remove(file string) error {
	// os.Root keeps a symbolic link in the commit from leading outside the copy.
	root, err := os.OpenRoot(c.tree)
	if err != nil {
		return err
	}
	defer root.Close()
	rel, _ := within(c.repo, file)
	return root.RemoveAll(rel)
}

// borrow copies files from the working tree into the copy of the commit, unless they already exist there.
func (c *checkout) borrow(files ...string) error {
	// os.Root keeps a symbolic link in the commit from redirecting a write outside the output folder.
	root, err := os.OpenRoot(c.dir)
	if err != nil {
		return err
	}
	defer root.Close()

	for _, file := range files {
		if exists(c.oldPath(file)) {
			continue
		}
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		rel, _ := within(c.repo, file)
		to := filepath.Join("tree", rel)
		if err := errors.Join(root.MkdirAll(filepath.Dir(to), 0o755), root.WriteFile(to, content, 0o644)); err != nil {
			return err
		}
		c.borrowed = append(c.borrowed, rel)
	}
	return nil
}

// within reports whether path is inside folder, and returns it relative to folder. It follows symbolic links on the way to the folder. It
// follows none inside the folder, since the commit may have different links there.
func within(folder, path string) (rel string, ok bool) {
	if parent := filepath.Dir(path); parent != path {
		if rel, ok := within(folder, parent); ok {
			return filepath.Join(rel, filepath.Base(path)), true
		}
	}
	if target, err := filepath.EvalSymlinks(path); err == nil && target != path {
		return within(folder, target)
	}
	a, _ := os.Stat(folder) // SameFile returns false if either file is missing
	b, _ := os.Stat(path)
	return ".", os.SameFile(a, b)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
