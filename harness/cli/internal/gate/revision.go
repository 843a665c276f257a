package gate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
)

// ShortHash is how many digits of a commit's hash the output shows.
const ShortHash = 12

// buildCommit compiles the baseline from a commit, and prints its notes.
func buildCommit(ctx context.Context, commit string, self Self, out io.Writer) (*Build, error) {
	b := &Build{Name: commit[:ShortHash], Commit: commit, mayReplay: self.MayReplay && !self.Replays}
	notes, err := b.prepare(ctx, self, out)

	// If the commit's adapter cannot run a manager that today's adapter runs, every old problem of that manager would look new.
	var missing, managers []string
	for _, m := range self.Managers {
		if what := b.missingFromAdapter(m); what != "" {
			missing = append(missing, what)
			managers = append(managers, m.Name)
		}
	}
	if err == nil && len(missing) > 0 {
		lack := "the commit's adapter lacks " + strings.Join(missing, " and ")
		adapted := &Build{Name: b.Name, Commit: commit, mayReplay: b.mayReplay, usesTodaysAdapter: true}
		if adaptedNotes, err := adapted.prepare(ctx, self, out); err == nil {
			b.adapted = adapted
			notes = append(notes, lack+", so the old build has today's adapter for "+strings.Join(managers, ", "))
			notes = append(notes, adaptedNotes...)
		} else if ctx.Err() == nil {
			notes = append(notes, fmt.Sprintf("%s, and today's adapter cannot take its place, so old problems may look new; "+
				"change the adapter and the code under test in separate steps: %v", lack, err))
		}
	}

	for _, note := range notes {
		b.note(out, note)
	}
	if err != nil {
		return nil, fmt.Errorf("%w\nName another revision, or a program that you have built from the old code", err)
	}
	fmt.Fprintln(out, "the old build is", b.Path)
	if b.adapted != nil {
		fmt.Fprintln(out, "the old build with today's adapter is", b.adapted.Path)
	}
	return b, nil
}

// prepare compiles the commit, and reads the lists of the new binary. If a replay build is wanted but fails, it falls back to a plain build
// with a warning. The notes are returned with an error too, since they may explain it.
func (b *Build) prepare(ctx context.Context, self Self, out io.Writer) (notes []string, err error) {
	b.Path, notes, err = b.compile(ctx, self.Replays, out)
	if replayErr := err; replayErr != nil && self.Replays && ctx.Err() == nil {
		if b.Path, notes, err = b.compile(ctx, false, out); err == nil {
			warnNoReplayBuild(out, replayErr)
		}
	}
	if err != nil {
		return notes, err
	}
	if _, err := b.describe(ctx); err != nil {
		return notes, fmt.Errorf("the old build does not work: %w", err)
	}
	return notes, nil
}

// missingFromAdapter returns a phrase that names the manager, or one of its workloads, if the baseline lacks it. Otherwise it returns "".
func (b *Build) missingFromAdapter(m Manager) string {
	old, isFound := b.manager(m.Name)
	if !isFound {
		return "the manager " + m.Name
	}
	for _, workload := range m.Workloads {
		if !slices.Contains(old.Workloads, workload) {
			return "the workload " + workload
		}
	}
	return ""
}

// buildFor returns the build that a manager is compared with. That is the one with the commit's own adapter whenever possible, because a
// regression in today's adapter would be in both builds, and so count as old.
func (b *Build) buildFor(m Manager) *Build {
	if b.adapted != nil && b.missingFromAdapter(m) != "" {
		return b.adapted
	}
	return b
}

func (b *Build) compile(ctx context.Context, replays bool, out io.Writer) (path string, notes []string, err error) {
	kind := ""
	if b.usesTodaysAdapter {
		kind = ", with today's adapter"
	}
	if replays {
		kind += ", as a replay build"
	}
	fmt.Fprintf(out, "compiling the old code, commit %s%s\n", b.Name, kind)
	display := terminal.NewBuildProgress(out)
	defer display.Close()
	return runner.BuildCommit(ctx, b.Commit, replays, b.usesTodaysAdapter, display.Skip)
}

func warnNoReplayBuild(out io.Writer, err error) {
	fmt.Fprintf(out, "warning: no replay build of the old code, so a mutex or a busy loop may stop its clock: %v\n", err)
}

// UseReplayBuild makes later baseline runs use a replay build. It has no effect unless the baseline is a plain build of a commit, and
// replay builds are allowed.
func (b *Build) UseReplayBuild() { b.usesReplay.Store(b.mayReplay) }

// program returns the path of the binary for the next baseline run. It compiles the replay build first, if that is now needed.
func (b *Build) program(ctx context.Context, out io.Writer) string {
	if b.usesReplay.Load() {
		b.replayOnce.Do(func() {
			var err error
			if b.replayPath, _, err = b.compile(ctx, true, out); err != nil && ctx.Err() == nil {
				warnNoReplayBuild(out, err)
			}
		})
		if b.replayPath != "" {
			return b.replayPath
		}
	}
	return b.Path
}
