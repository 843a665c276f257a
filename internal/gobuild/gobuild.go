// Package gobuild runs the user's go command. It also creates the overlay for a replay build, which is a build whose Go runtime is patched
// so that a run repeats exactly from its seed. Begin reading at [Command.Run] and [Toolchain.WriteOverlay]. The patches are in edits.go,
// mutex.go and streak.go, and replay.go prepares a process of such a build for its run.
package gobuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/internal/proc"
)

// SplitGenproto is a version of the module Genproto from after some of its packages became separate modules. Early releases of etcd 3.5
// require an older version, which would make imports of those packages ambiguous in a workspace with Stormwatch.
//
// It must not be newer than the version that Stormwatch's own dependencies require, or every workspace would needlessly replace that one.
const (
	Genproto      = "google.golang.org/genproto"
	SplitGenproto = "v0.0.0-20230530153820-e85fd2cbaebc"
)

// ErrNoGo is returned where there is no go command.
var ErrNoGo = errors.New("no Go toolchain is on the PATH")

// Command is where and how the go command runs.
type Command struct {
	// Dir is the working directory, or empty for the current one. Env is added to the environment.
	Dir string
	Env []string
	// Toolchain selects the Go installation. It must be set for a build that uses the overlay from Toolchain.WriteOverlay.
	Toolchain Toolchain
	// Compiled is called after each package that go build -v names; it may be nil.
	Compiled func()
}

// Run runs go with some arguments and returns what it prints. An error contains what it printed to its standard error.
func (c Command) Run(ctx context.Context, args ...string) (string, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", ErrNoGo
	}
	cmd := exec.CommandContext(ctx, c.Toolchain.Program(), args...)
	cmd.Dir = c.Dir
	cmd.Env = slices.Concat(cmd.Environ(), []string{"CGO_ENABLED=0"}, c.Toolchain.Env(), c.Env)
	var out, problems bytes.Buffer
	// go build -v prints the name of each compiled package to standard error.
	stderr := proc.NewLineWriter(func(line string) {
		switch {
		case line == "" || strings.HasPrefix(line, "go: downloading "):
		case strings.ContainsAny(line, " \t"):
			fmt.Fprintln(&problems, line)
		case c.Compiled != nil:
			c.Compiled()
		}
	})
	cmd.Stdout, cmd.Stderr = &out, stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(stderr) // ends the last line
		return "", fmt.Errorf("go %s: %w: %s", args[0], err, strings.TrimSpace(problems.String()))
	}
	return strings.TrimSpace(out.String()), nil
}
