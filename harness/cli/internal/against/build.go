// Package against compares runs with those of an old build of the same program, to tell new problems from old ones.
//
// The old build is asked through its command line and --json. Those stay compatible between releases, unlike the messages of a child.
package against

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/internal/format"
)

// Build is the old build. Its methods are safe for concurrent use.
type Build struct {
	// Name is as the user gave it, and Path is absolute.
	Name, Path string

	lists     map[string][]entry
	workloads []string
	// mismatch says how its Stormwatch differs from this one; empty if nothing shows that.
	mismatch string

	mu        sync.Mutex
	confirmed map[string]string // for each new problem, where the old build has had all its runs without it
}

// entry is a line of the command list.
type entry struct {
	Name      string   `json:"name"`
	Workloads []string `json:"workloads"`
}

// Self describes the running build.
type Self struct {
	// Version is that of its Stormwatch.
	Version string
	// Scenarios, Problems and Faults are the names in its lists.
	Scenarios, Problems, Faults []string
}

// listTimeout is how long a build may take to print its version and its lists.
const listTimeout = 30 * time.Second

// Open checks that a program is another build with a manager, and prints how it differs from this one. Its errors are usage errors.
func Open(ctx context.Context, name, manager string, self Self, notes io.Writer) (*Build, error) {
	path, err := find(name)
	if err != nil {
		return nil, err
	}
	b := &Build{Name: name, Path: path, lists: map[string][]entry{}, confirmed: map[string]string{}}
	isCopy, err := b.isCopyOfSelf()
	if err != nil {
		return nil, err
	}

	version, err := b.describe(ctx)
	if err != nil {
		return nil, fmt.Errorf("it is not a build of Stormwatch: %w; want your own command, built from an earlier commit", err)
	}
	managers := b.lists["managers"]
	i := slices.IndexFunc(managers, func(e entry) bool { return e.Name == manager })
	if i < 0 {
		return nil, fmt.Errorf("it has no manager %s, only %s", manager, rank.Names(managers, func(e entry) string { return e.Name }))
	}
	b.workloads = managers[i].Workloads

	if b.mismatch = b.differences(version, self); b.mismatch != "" {
		fmt.Fprintln(notes, "warning:", b.mismatch)
	}
	if isCopy {
		fmt.Fprintf(notes, "note: the old build %s is identical to this one, so no problem can be new\n", name)
	}
	return b, nil
}

// find returns the path of a program, which may be in the current folder without ./ before its name.
func find(name string) (string, error) {
	path := name
	if _, err := os.Stat(name); err == nil && filepath.Base(name) == name {
		path = "." + string(filepath.Separator) + name
	}
	path, err := exec.LookPath(path)
	if err != nil {
		return "", fmt.Errorf("%w; want your own command, built from an earlier commit", errors.Unwrap(err))
	}
	return filepath.Abs(path)
}

// isCopyOfSelf reports whether the build has the content of the running program. It fails if it is the same file.
func (b *Build) isCopyOfSelf() (bool, error) {
	self, _ := os.Executable() // without it, there is nothing to compare with
	own, ownErr := os.Stat(self)
	old, oldErr := os.Stat(b.Path)
	switch {
	case ownErr != nil || oldErr != nil || own.Size() != old.Size():
		return false, nil
	case os.SameFile(own, old):
		return false, errors.New("it is this very program, so no problem could be new; build the old code to another path")
	}

	ownBytes, ownErr := os.ReadFile(self)
	oldBytes, oldErr := os.ReadFile(b.Path)
	return ownErr == nil && oldErr == nil && bytes.Equal(ownBytes, oldBytes), nil
}

// describe reads the build's lists, and returns the version of its Stormwatch.
func (b *Build) describe(ctx context.Context) (version string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, listTimeout, fmt.Errorf("it has not answered after %v", listTimeout))
	defer cancel()

	type versions struct{ Version, Stormwatch, Etcd string }
	all, err := ask[versions](ctx, b, "", "version")
	if err != nil || all[0].Etcd == "" {
		return "", cmp.Or(err, errors.New("its command version names no etcd"))
	}

	for list, args := range map[string][]string{
		"scenarios": {"list"}, "problems": {"list", "--problems"}, "faults": {"list", "--faults"}, "managers": {"list", "--managers"},
	} {
		if b.lists[list], err = ask[entry](ctx, b, "", args...); err != nil {
			return "", err
		}
	}
	return cmp.Or(all[0].Stormwatch, all[0].Version), nil
}

// differences returns a sentence on what shows that the build has another Stormwatch; empty if nothing does.
func (b *Build) differences(version string, self Self) string {
	var found []string
	if version != self.Version {
		found = append(found, fmt.Sprintf("version %s instead of %s", version, self.Version))
	}
	for _, list := range []struct {
		name string
		own  []string
	}{{"scenarios", self.Scenarios}, {"problems", self.Problems}, {"faults", self.Faults}} {
		isMissing := func(name string) bool { return !b.has(list.name, name) }
		if len(list.own) != len(b.lists[list.name]) || slices.ContainsFunc(list.own, isMissing) {
			found = append(found, "other "+list.name)
		}
	}

	if len(found) == 0 {
		return ""
	}
	return fmt.Sprintf("The old build has %s. With another Stormwatch, an old problem may have another name and look new, "+
		"so build both with the same.", strings.Join(found, " and "))
}

func (b *Build) has(list, name string) bool {
	return slices.ContainsFunc(b.lists[list], func(e entry) bool { return e.Name == name })
}

// ask runs a command of the build, and returns the objects that it prints, of which there is at least one. The exit status does not matter,
// since a run that fails has a result too.
func ask[T any](ctx context.Context, b *Build, input string, args ...string) (objects []T, err error) {
	out, log, exit := runner.RunOtherBuild(ctx, b.Path, input, append(args, "--json", "-")...)
	for decoder := json.NewDecoder(strings.NewReader(out)); ; {
		var object T
		if decoder.Decode(&object) != nil {
			break
		}
		objects = append(objects, object)
	}
	switch {
	case len(objects) > 0 && ctx.Err() == nil:
		return objects, nil
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case exit == nil:
		return nil, fmt.Errorf("its command %s printed no JSON", args[0])
	}
	firstLine, _, _ := strings.Cut(strings.TrimSpace(log), "\n")
	return nil, fmt.Errorf("its command %s gave no result (%v): %s", args[0], exit, format.Error(firstLine))
}
