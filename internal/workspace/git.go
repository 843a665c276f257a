package workspace

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// gitSettings keep git from running hooks, from writing to the repository, from leaving out files, and from downloading those of LFS.
var gitSettings = []string{
	"-c", "core.hooksPath=" + os.DevNull, "-c", "core.fsmonitor=", "-c", "core.splitIndex=false", "-c", "core.sparseCheckout=false",
	"-c", "submodule.recurse=false", "-c", "filter.lfs.process=", "-c", "filter.lfs.smudge=", "-c", "filter.lfs.required=false",
}

// git runs git in a folder, and returns what it prints. env is added to its environment.
func git(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", slices.Concat(gitSettings, args)...)
	cmd.Dir = dir
	// Drop the variables that git sets when it runs a hook. They apply only to the hook's own folder.
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return name == "GIT_DIR" || name == "GIT_WORK_TREE" || name == "GIT_INDEX_FILE"
	})
	cmd.Env = append(cmd.Env, env...)

	out, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) {
		return "", errors.New("git is not on the PATH; install it")
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", fmt.Errorf("git %s: %s", args[0], bytes.TrimSpace(exit.Stderr))
	}
	return strings.TrimSuffix(string(out), "\n"), err
}

// ResolveRevision returns the hash of the commit that a revision names, in the repository of the current folder.
func ResolveRevision(ctx context.Context, name string) (string, error) {
	if strings.HasPrefix(name, "-") {
		return "", errors.New("a revision cannot begin with a dash")
	}
	shallow, err := git(ctx, "", nil, "rev-parse", "--is-shallow-repository")
	if err != nil {
		return "", err
	}

	// Resolve the name first, and append ^{commit} only to the hash. A suffix would change the meaning of a name such as :/text.
	hash, err := git(ctx, "", nil, "rev-parse", "--verify", name)
	if err == nil {
		hash, err = git(ctx, "", nil, "rev-parse", "--verify", hash+"^{commit}")
	}
	switch {
	// git also accepts ^HEAD, which excludes a commit instead of naming one.
	case err == nil && !strings.HasPrefix(hash, "^"):
		return hash, nil
	case shallow == "true":
		return "", errors.New("this shallow clone lacks that commit; run git fetch --unshallow --tags, or check out with fetch-depth: 0")
	}
	return "", errors.New("git has no such commit; want one such as HEAD^, a tag or origin/main")
}

// submoduleMode is the file mode of a submodule in git's index.
const submoduleMode = "160000"

// export copies a commit of the repository, or of its submodule in a folder. Unlike git archive, it disregards export-ignore.
func (c *checkout) export(ctx context.Context, folder, commit string) error {
	dir := filepath.Join(c.repo, folder)
	tree := filepath.Join(c.tree, folder)
	if err := os.MkdirAll(tree, 0o755); err != nil {
		return err
	}

	// Check out the files with read-tree. In a partial clone it fetches all missing files at once, while checkout-index would fetch them
	// one by one.
	env := []string{c.indexVariable(folder), "GIT_WORK_TREE=" + tree}
	if _, err := git(ctx, dir, env, "read-tree", "--reset", "-u", commit); err != nil {
		return err
	}

	entries, err := git(ctx, dir, env, "ls-files", "--stage", "-z")
	for entry := range strings.SplitSeq(entries, "\x00") { // each entry is "MODE HASH STAGE", a tab, and the file name
		about, name, _ := strings.Cut(entry, "\t")
		name = filepath.Join(folder, name)
		if filepath.Base(name) == "go.mod" {
			c.goMods = append(c.goMods, filepath.Join(c.tree, name))
		}
		if !strings.HasPrefix(about, submoduleMode) {
			continue
		}

		isCloned := exists(filepath.Join(c.repo, name, ".git"))
		if !isCloned || c.export(ctx, name, strings.Fields(about)[1]) != nil {
			// A missing submodule is not an error yet, since the program may not need it.
			c.unfetched = append(c.unfetched, name)
		}
	}
	return err
}

// indexVariable makes git use the index that export writes for a folder, and not the user's.
func (c *checkout) indexVariable(folder string) string {
	return "GIT_INDEX_FILE=" + filepath.Join(c.dir, "index"+url.PathEscape(folder))
}

// changedVendors returns Go's vendor folders in which the working tree differs from the commit, apart from files that git ignores.
func (c *checkout) changedVendors(ctx context.Context) (folders []string, err error) {
	env := []string{c.indexVariable("")}
	out, err := git(ctx, c.repo, env, "ls-files", "--modified", "--others", "--exclude-standard", "-z", ":(glob)**/vendor/**")
	for file := range strings.SplitSeq(out, "\x00") {
		parent, _, isInVendor := strings.Cut("/"+file, "/vendor/")
		list := filepath.Join(parent, "vendor", "modules.txt")
		if isInVendor && (exists(filepath.Join(c.repo, list)) || exists(filepath.Join(c.tree, list))) {
			folders = append(folders, strings.TrimPrefix(parent+"/vendor", "/"))
		}
	}
	return folders, err
}

// borrowIfInLFS reports whether a file in the copy of the commit is only a Git LFS pointer. If so, it overwrites the pointer with the
// working tree's file, if there is one.
func (c *checkout) borrowIfInLFS(rel string) bool {
	file := filepath.Join(c.tree, rel)
	content, _ := os.ReadFile(file) // the build reports the error
	if !bytes.HasPrefix(content, []byte("version https://git-lfs.github.com/spec/v1\n")) {
		return false
	}
	if todays, err := os.ReadFile(filepath.Join(c.repo, rel)); err == nil {
		// Ignore a failure, since the note to the user already warns that the file may be only a pointer.
		_ = os.WriteFile(file, todays, 0o644)
	}
	return true
}

// ignoredFiles returns a function that reports whether git ignores a file of the working tree.
func (c *checkout) ignoredFiles(ctx context.Context) (isIgnored func(file string) bool, err error) {
	out, err := git(ctx, c.repo, nil, "ls-files", "--others", "--ignored", "--exclude-standard", "--directory", "-z")
	ignored := strings.Split(out, "\x00")
	return func(file string) bool {
		rel, _ := within(c.repo, file)
		rel = filepath.ToSlash(rel)
		return slices.ContainsFunc(ignored, func(name string) bool {
			isFolder := strings.HasSuffix(name, "/")
			return rel == name || isFolder && strings.HasPrefix(rel, name)
		})
	}, err
}
