package workspace

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// audit checks where each file and module version in the build of the old commit comes from. It returns notes on whatever comes from the
// working tree instead, or could otherwise hide a change.
func (c *checkout) audit(ctx context.Context, old []pkg) (notes []string, err error) {
	var outside, inLFS []string
	hasOldCode := false
	for _, p := range old {
		m := p.Module
		for _, file := range p.localFiles() {
			if file, err = filepath.EvalSymlinks(file); err != nil {
				return nil, err
			}
			if rel, isInCopy := strings.CutPrefix(file, c.tree+string(filepath.Separator)); isInCopy {
				hasOldCode = hasOldCode || !slices.Contains(c.borrowed, rel)
				if c.borrowIfInLFS(rel) {
					inLFS = append(inLFS, rel)
				}
				continue
			}
			if rel, isInRepo := within(c.repo, file); isInRepo {
				return nil, fmt.Errorf("the old build would contain today's %s, through a symbolic link; make that link relative", rel)
			}
			if !slices.Contains(outside, m.Path) && c.hasModule(m.Path) {
				return nil, fmt.Errorf("%s comes from another checkout, %s; replace it with a relative path", m.Path, m.Dir)
			}
			outside = append(outside, m.Path)
		}
	}
	if !hasOldCode {
		return nil, errors.New("the commit has none of this program's code")
	}

	notes = appendNote(notes, "these modules have code outside the repository, so the old build has today's", outside)
	notes = appendNote(notes, "these files are in Git LFS, so the old build has today's, or only a pointer if today's is missing", inLFS)

	now := newManifests(workingPath).dependencies(c.today, c.today)
	before := newManifests(c.oldPath).dependencies(c.today, old)
	inThis := missed(now, before)
	inOld := slices.DeleteFunc(missed(before, now), func(line string) bool { return slices.Contains(inThis, line) })
	notes = appendNote(notes, "this build does not follow your go.mod or go.work, so it lacks any change to these", inThis)
	notes = appendNote(notes, "the old build does not follow its go.mod or go.work, so a regression may look old", inOld)

	vendors, err := c.changedVendors(ctx)
	if slices.ContainsFunc(c.today, pkg.isVendored) {
		notes = append(notes, "the old build does not use the folder vendor, so it lacks any edits there")
	} else {
		notes = appendNote(notes, "the change has touched these folders, which neither build uses", vendors)
	}
	if maps.Equal(inputs(c.today), inputs(old)) {
		notes = append(notes, "both builds have the same package files and module versions, so any change did not reach the build; "+
			"that can happen to a file that a build tag excludes, and to a C header outside its package's folder")
	}
	return notes, err
}

var moduleLine = regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`)

// hasModule reports whether the commit contains a module.
func (c *checkout) hasModule(path string) bool {
	return slices.ContainsFunc(c.goMods, func(goMod string) bool {
		content, _ := os.ReadFile(goMod) // the file may be a broken symbolic link
		match := moduleLine.FindSubmatch(content)
		return match != nil && string(match[1]) == path
	})
}

// inputs returns the version of each module, and the content of each local file.
func inputs(packages []pkg) map[string]string {
	all := map[string]string{}
	for _, p := range packages {
		all[p.Module.Path] = p.Module.source().Version + " " + p.Module.GoVersion
		for _, file := range p.localFiles() {
			content, _ := os.ReadFile(file) // the build reports the error
			all[p.ImportPath+strings.TrimPrefix(file, p.Dir)] = string(content)
		}
	}
	return all
}

// appendNote adds a note that lists some names, if there are any. It leaves out none, since any of them may hide a regression.
func appendNote(notes []string, text string, names []string) []string {
	if len(names) == 0 {
		return notes
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	return append(notes, text+": "+strings.Join(names, ", "))
}
