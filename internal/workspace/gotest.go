package workspace

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/internal/gobuild"
	"github.com/stormwatch/stormwatch/internal/proc"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// This file runs go test with Stormwatch and the patched Go runtime in the user's module, and changes none of its files. It also
// creates the folder of stormwatch init, whose go.work has the same modules and versions as the workspace of those tests. Begin reading at
// [TestCommand.Run] and [Init].
//
// With the patched runtime, a run of Chaos behaves the same when it is repeated alone as it did among the other runs of its test. The first
// run in a process fills caches in gRPC and etcd, which changes the order of maps. So a run that the flag -run selects is preceded by a run
// without faults, called warm-up. Two things can still make runs differ:
//
//   - a cache that only a fault fills, unless the test sets Options.Isolate
//   - a map of over eight entries whose keys are pointers, such as etcd's map of watches

// stopWithin is how long go test may take to end after an interrupt.
const stopWithin = 5 * time.Second

// TestCommand is a wrapper around go test.
type TestCommand struct {
	// Name is the command line that invokes this wrapper, such as "stormwatch test". It appears in the commands that rerun a failed test.
	Name []string
	// Stdout gets only what go test prints. The wrapper's notes go to Stderr.
	Stdout, Stderr io.Writer
}

// Run runs go test with the arguments, except for --clone DIR, and returns its exit status, or -1 if a signal ended it.
func (c TestCommand) Run(ctx context.Context, args []string) (status int, err error) {
	return c.run(ctx, args, patchRuntime)
}

// patcher is the type of patchRuntime.
type patcher func(ctx context.Context, goCommand gobuild.Command, scratch string) (gobuild.Toolchain, overlay, error)

func (c TestCommand) run(ctx context.Context, args []string, patch patcher) (status int, err error) {
	a, err := parseArguments(args)
	if err != nil {
		return 0, err
	}
	// The tests cannot make this check themselves, because they run in a copy of the workspace.
	if err := checkWorkIn(ctx, a.dir); err != nil {
		return 0, err
	}
	scratch, err := os.MkdirTemp("", "stormwatch-test-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(scratch)

	// gobuild.Command turns cgo off by default. Keep the user's setting, because GOFLAGS may have -race, which needs cgo.
	keepCgo := "CGO_ENABLED=" + os.Getenv("CGO_ENABLED")
	b := build{arguments: a, goCommand: gobuild.Command{Dir: a.dir, Env: []string{keepCgo}}, scratch: scratch, notes: c.Stderr}
	flags, err := b.prepare(ctx, patch)
	if err != nil {
		return 0, err
	}

	toolchain := b.goCommand.Toolchain
	again := "STORMWATCH_TEST=" + shell.Line(slices.Concat(c.Name, a.repeated)...)
	cmd := exec.CommandContext(ctx, toolchain.Program(), slices.Concat([]string{"test"}, flags, a.rest)...)
	cmd.Dir = a.dir
	cmd.Env = slices.Concat(cmd.Environ(), toolchain.Env(), b.goCommand.Env, []string{again})
	cmd.Stdout = c.Stdout
	cmd.Stderr = c.Stderr
	if b.hasOldClient {
		b.scanOutput(cmd)
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = stopWithin
	if err := cmd.Run(); cmd.ProcessState == nil {
		return 0, err
	}

	if b.failed && !cmd.ProcessState.Success() {
		b.notef("your module has an etcd client from before 3.7; if the errors are about etcd's types, see the table in %s", editsPage)
	}
	return cmd.ProcessState.ExitCode(), nil
}

// build is the preparation of one go test.
type build struct {
	arguments
	goCommand gobuild.Command
	scratch   string // a temporary folder
	notes     io.Writer

	hasOldClient bool // a user's module requires an etcd client before 3.7, but the build uses 3.7 or later
	failed       bool // scanOutput has seen that a package does not compile
}

func (b *build) notef(format string, args ...any) {
	fmt.Fprintf(b.notes, "stormwatch: %s\n", fmt.Sprintf(format, args...))
}

// scanOutput looks for a failed build in what go test prints, as text or as JSON.
func (b *build) scanOutput(cmd *exec.Cmd) {
	scanner := proc.NewLineWriter(func(line string) {
		b.failed = b.failed || strings.Contains(line, " [build failed]")
	})
	both := io.MultiWriter(cmd.Stdout, scanner)
	// If standard output and standard error were one writer, keep it so. They then share a pipe, which preserves their order.
	if cmd.Stderr == cmd.Stdout {
		cmd.Stderr = both
	}
	cmd.Stdout = both
}

// prepare writes the workspace and the overlay, sets up goCommand for them, and returns the flags for go test.
func (b *build) prepare(ctx context.Context, patch patcher) (flags []string, err error) {
	p, err := loadProject(ctx, b.goCommand)
	if err != nil {
		return nil, err
	}
	files, err := readOverlay(b.dir, cmp.Or(b.overlay, p.defaults.overlay))
	if err != nil {
		return nil, err
	}
	b.cover = b.cover || p.defaults.cover
	layers := b.layerFiles(p)
	for _, file := range layers {
		if err := b.lay(files, file); err != nil {
			return nil, err
		}
	}

	mod := cmp.Or(b.mod, p.defaults.mod)
	// Files in _stormwatch folders always need a workspace. Even if go.mod requires Stormwatch, go.sum and vendor may lack what those files
	// import.
	if p.needsWorkspace() || b.clone != "" || len(layers) > 0 {
		if _, err := b.enterWorkspace(ctx, p); err != nil {
			return nil, err
		}
		mod = "readonly"
	}
	if mod == "mod" { // -mod=mod would let go edit the user's go.mod
		mod = "readonly"
	}
	if mod != "" {
		flags = append(flags, "-mod="+mod)
	}

	b.notef("building with a patched Go runtime; the first build takes minutes")
	toolchain, patches, err := patch(ctx, b.goCommand, b.scratch)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		b.notef("going on without the patches, so a mutex can stop the clock, and the order of a map differs between runs: %v", err)
	default:
		b.goCommand.Toolchain = toolchain
		maps.Copy(files.Replace, patches.Replace)
	}

	path := filepath.Join(b.scratch, "overlay.json")
	return append(flags, "-overlay="+path), files.write(path)
}

// patchRuntime writes the overlay that patches Go's runtime, checks that the patched packages compile, and returns the overlay.
func patchRuntime(ctx context.Context, goCommand gobuild.Command, scratch string) (t gobuild.Toolchain, patches overlay, err error) {
	t, err = goCommand.FindToolchain(ctx)
	if err != nil {
		return t, patches, err
	}
	path, err := t.WriteOverlay(filepath.Join(scratch, "runtime"))
	if err != nil {
		return t, patches, err
	}

	goCommand.Toolchain = t
	if _, err := goCommand.Run(ctx, "build", "-mod=readonly", "-overlay="+path, "os"); err != nil {
		return t, patches, err
	}
	patches, err = readOverlay("", path)
	return t, patches, err
}

// query runs a go command that prints JSON.
func query[T any](ctx context.Context, goCommand gobuild.Command, args ...string) (answer T, err error) {
	out, err := goCommand.Run(ctx, args...)
	if err == nil {
		err = json.Unmarshal([]byte(out), &answer)
	}
	return answer, err
}

// resolve returns a path that may be relative to dir.
func resolve(dir, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}
