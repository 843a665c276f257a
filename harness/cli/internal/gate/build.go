// Package gate implements --against. It compares runs with those of a baseline, to tell new problems from old ones. The baseline is an
// older build of the same command, and the code and the output call it the "old build". Names with "own" refer to the current build.
//
// The baseline is driven through its command line and --json, because those stay compatible between releases, while the protocol between a
// command and its child processes does not. Begin reading at [Build.Compare].
//
//	Open ──► Build ──► Compare ──► collect: runs of both builds ──► comparison: the status of each failure
package gate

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
	"sync/atomic"
	"time"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/internal/format"
	"github.com/stormwatch/stormwatch/internal/workspace"
)

// Build is the baseline of one manager: the older build that its runs are compared with. Its methods are safe for concurrent use.
type Build struct {
	// Name is the program's name as the user typed it, or the short hash of a commit. Path is the absolute path of the binary. Commit is
	// the full hash, or empty if the user named a program.
	Name, Path, Commit string

	// notes are caveats about the comparison, which Open prints and returns.
	notes []string
	lists map[string][]entry
	// workloads are the manager's workloads in the baseline. It is empty if the baseline lacks the manager.
	workloads []string
	// mismatch describes how the baseline's version of Stormwatch differs from the current one. It is empty if no difference was found.
	mismatch string

	// usesTodaysAdapter is set if the commit is compiled with the adapter of the working tree instead of its own.
	usesTodaysAdapter bool
	// adapted is the same commit with today's adapter, or nil if no manager needs that or it does not compile.
	adapted *Build

	// mayReplay is set if Path is a plain build of a commit, and a replay build of that commit may be compiled when a run needs one.
	mayReplay  bool
	usesReplay atomic.Bool
	replayOnce sync.Once
	replayPath string // the path of the replay build; empty until it has been compiled, or if that failed

	// proven maps each problem or claim that has had a full proof to the name of the run that proved it. See Subject.claim.
	proven sync.Map
	// proofLocks maps each claim to a *sync.Mutex, which a worker holds while it proves that claim.
	proofLocks sync.Map

	mu sync.Mutex // guards the fields below
	// keys holds the number of leased keys that the baseline maintains, for each key pattern. It is nil until a baseline run has shown
	// them.
	keys map[string]int
	// follows holds the patterns of the ranges that the baseline has followed. It is nil until a scenario has shown them.
	follows map[string]bool
	// fixed maps the name of each problem that the current build has cured to its scenarios.
	fixed      map[string][]string
	uncompared []uncompared
}

// entry is one object in the output of the baseline's list --json.
type entry struct {
	Name      string   `json:"name"`
	Workloads []string `json:"workloads"`
	Timing    Timing   `json:"timing"`
}

// Timing holds the intervals that a manager declares, and the limits that follow from them in virtual time.
type Timing struct {
	// Declared lists the names and values of the intervals that are not zero.
	Declared string `json:"declared"`
	// ViewLimit is how long a view may take to recover from a lost leader, and KeyLimit how long a lost key may take to return.
	ViewLimit float64 `json:"view_limit_ms"`
	KeyLimit  float64 `json:"key_limit_ms"`
}

func (t Timing) String() string {
	return fmt.Sprintf("%s for a view and %s for a key (%s)", formatMs(t.ViewLimit), formatMs(t.KeyLimit), t.Declared)
}

// Self describes the current build, which is the one that is running.
type Self struct {
	// Version is the version of Stormwatch in this build.
	Version string
	// Scenarios, Problems and Faults are the names that this build's list command prints.
	Scenarios, Problems, Faults []string
	// Managers are the managers under test.
	Managers []Manager
	// Replays is set if every run uses a replay build. MayReplay is set if compiling a replay build is allowed.
	Replays, MayReplay bool
}

// Manager describes a manager of the current build. Workloads are the names of the workloads that may run.
type Manager struct {
	Name      string
	Workloads []string
	Timing    Timing
}

// listTimeout is how long a build may take to print its version and its lists.
const listTimeout = 30 * time.Second

// Open finds or compiles the baseline, and prints how it differs from the current build. name is a git revision or the path of a program.
// Open returns a Build for each manager under test, by name, and the notes that it has printed. All errors are usage errors.
//
// The baseline may lack some of the managers, since a change may add one. All problems of such a manager are new. A baseline that lacks
// all of them is an error, because it is probably the wrong program.
func Open(ctx context.Context, name string, self Self, out io.Writer) (builds map[string]*Build, notes []string, err error) {
	if err := workspace.CheckGate(ctx); err != nil {
		return nil, nil, err
	}
	b, err := openRevisionOrProgram(ctx, name, self, out)
	if err != nil {
		return nil, nil, err
	}
	if !slices.ContainsFunc(self.Managers, func(m Manager) bool { return b.buildFor(m).has("managers", m.Name) }) {
		oldNames := rank.Names(b.lists["managers"], func(e entry) string { return e.Name })
		return nil, nil, fmt.Errorf("it has no manager %s, only %s", self.Managers[0].Name, oldNames)
	}

	builds = map[string]*Build{}
	for _, m := range self.Managers {
		from := b.buildFor(m)
		old, isFound := from.manager(m.Name)
		switch {
		case !isFound:
			b.note(out, fmt.Sprintf("the old build has no manager %s, so all its problems count as new", m.Name))
		case old.Timing != m.Timing:
			b.note(out, fmt.Sprintf("the builds declare different timings for %s, so their limits and the lengths of their faults "+
				"differ: the old build has %s, and this one %s", m.Name, old.Timing, m.Timing))
		}
		// A Build remembers the keys, the watches and the problems of its manager, so managers cannot share one.
		builds[m.Name] = &Build{
			Name: from.Name, Path: from.Path, Commit: from.Commit, lists: from.lists, workloads: old.Workloads, mismatch: from.mismatch,
			usesTodaysAdapter: from.usesTodaysAdapter, mayReplay: from.mayReplay,
		}
	}
	return builds, b.notes, nil
}

// manager returns the baseline's description of a manager.
func (b *Build) manager(name string) (_ entry, isFound bool) {
	for _, e := range b.lists["managers"] {
		if e.Name == name {
			return e, true
		}
	}
	return entry{}, false
}

func openRevisionOrProgram(ctx context.Context, name string, self Self, out io.Writer) (*Build, error) {
	commit, gitErr := workspace.ResolveRevision(ctx, name)
	if gitErr != nil {
		b, err := openProgram(ctx, name, self, out)
		if err != nil {
			return nil, fmt.Errorf("%w\nNor is it a git revision: %w", err, gitErr)
		}
		return b, nil
	}

	// Refuse to guess. For example, "go build mine/main.go" writes the current code to ./main, which is also the name of a branch.
	if _, err := exec.LookPath("./" + name); err == nil {
		return nil, fmt.Errorf("it is both a git revision and a program; write %s^0 for the revision, or ./%[1]s for the program", name)
	}
	return buildCommit(ctx, commit, self, out)
}

// openProgram returns the baseline for a program that the user has built. It checks that the program is a build of Stormwatch.
func openProgram(ctx context.Context, name string, self Self, out io.Writer) (*Build, error) {
	path, err := find(name)
	if err != nil {
		return nil, err
	}
	b := &Build{Name: name, Path: path}
	isCopy, err := b.isCopyOfSelf()
	if err != nil {
		return nil, err
	}
	version, err := b.describe(ctx)
	if err != nil {
		return nil, fmt.Errorf("it is not a build of Stormwatch: %w; want your own command, built from an earlier commit", err)
	}

	if b.mismatch = b.differences(version, self); b.mismatch != "" {
		fmt.Fprintln(out, "warning:", b.mismatch)
	}
	if isCopy {
		b.note(out, fmt.Sprintf("the old build %s is identical to this one, so no problem can be new", name))
	}
	return b, nil
}

// note prints a caveat, and keeps it for the GitHub job summary.
func (b *Build) note(out io.Writer, text string) {
	if slices.Contains(b.notes, text) { // the two builds of a commit may have the same caveat
		return
	}
	b.notes = append(b.notes, text)
	fmt.Fprintln(out, "note:", text)
}

// find returns the absolute path of a program. Unlike a shell, it looks in the current folder before it searches PATH.
func find(name string) (string, error) {
	path := name
	_, err := os.Stat(name)
	isHere := err == nil && filepath.Base(name) == name
	// Never search PATH for HEAD. That would find the HEAD command of libwww-perl, or head(1) on a case-insensitive file system.
	if isHere || name == "HEAD" {
		path = "." + string(filepath.Separator) + name
	}
	if path, err = exec.LookPath(path); err != nil {
		return "", fmt.Errorf("it is no program: %w", errors.Unwrap(err))
	}
	return filepath.Abs(path)
}

// isCopyOfSelf reports whether the baseline's binary is byte for byte equal to the running one. It returns an error if they are the same
// file.
func (b *Build) isCopyOfSelf() (bool, error) {
	self, _ := os.Executable() // on an error, Stat fails below and the result is false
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

// describe fills b.lists from the baseline's list command, and returns the baseline's version of Stormwatch.
func (b *Build) describe(ctx context.Context) (version string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, listTimeout, fmt.Errorf("it has not answered after %v", listTimeout))
	defer cancel()

	type versions struct{ Version, Stormwatch, Etcd string }
	all, err := ask[versions](ctx, b.Path, "", "version")
	if err != nil || all[0].Etcd == "" {
		return "", cmp.Or(err, errors.New("its command version names no etcd"))
	}

	b.lists = map[string][]entry{}
	for list, args := range map[string][]string{
		"scenarios": {"list"}, "problems": {"list", "--problems"}, "faults": {"list", "--faults"}, "managers": {"list", "--managers"},
	} {
		if b.lists[list], err = ask[entry](ctx, b.Path, "", args...); err != nil {
			return "", err
		}
	}
	return cmp.Or(all[0].Stormwatch, all[0].Version), nil
}

// differences returns a warning if the baseline's version of Stormwatch, or its scenarios, problems or faults, differ from the current
// build's. Otherwise it returns "".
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

// ask runs the binary at path with args and --json, and returns the JSON objects that it prints. It returns an error if there are none. The
// exit status is otherwise ignored, because a run that fails a check also prints a result.
func ask[T any](ctx context.Context, path, input string, args ...string) (objects []T, err error) {
	out, log, exit := runner.RunOtherBuild(ctx, path, input, append(args, "--json", "-")...)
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
