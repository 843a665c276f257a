package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/cli/internal/terminal"
	"github.com/stormwatch/stormwatch/internal/gobuild"
)

// plainFlag is the value of --plain, for commands that may make a replay build.
type plainFlag struct{ plain bool }

func (p *plainFlag) add(f *pflag.FlagSet) {
	f.BoolVar(&p.plain, "plain", false,
		"in virtual time, skip compiling a replay build; a seed may then not replay exactly, and a mutex or a busy loop may stop the clock")
}

// allowsBuild reports whether this program should compile a replay build of itself. It should not if the user has turned that off, or if it
// already is a replay build.
func (p *plainFlag) allowsBuild() bool {
	return !p.plain && os.Getenv(runner.PlainEnv) == "" && !gobuild.IsReplayBuild()
}

// worker returns a command's worker. It uses a replay build if possible, unless --plain is set or no engine is virtual. It blocks during
// the build; cancelling ctx stops the build.
func (p *plainFlag) worker(ctx context.Context, c Catalogue, engines []runner.Engine, stderr io.Writer) runner.Worker {
	w := runner.Worker{Keys: c.keys}
	if !p.allowsBuild() || !slices.ContainsFunc(engines, func(e runner.Engine) bool { return e.Kind == runner.Virtual }) {
		return w
	}
	w.Binary = replayBinary(ctx, stderr, "a seed replays exactly")
	return w
}

// replayBinary compiles a replay build of this program and returns its path. If the build fails, it prints a warning and returns "". If ctx
// ends, it returns "" silently. The build takes seconds, or minutes the first time, when the patched Go runtime and all packages are
// compiled. purpose completes the message "recompiling this program so that ...".
func replayBinary(ctx context.Context, stderr io.Writer, purpose string) string {
	if ctx.Err() != nil {
		return ""
	}
	fmt.Fprintf(stderr, "recompiling this program so that %s, from this folder's Go module: minutes the first "+
		"time, then seconds; --plain skips this\n", purpose)
	p := terminal.NewBuildProgress(stderr)
	path, err := runner.BuildReplay(ctx, p.Skip)
	p.Close()
	switch {
	case ctx.Err() != nil:
		return ""
	case err != nil:
		fmt.Fprintf(stderr, "warning: no replay build, so a seed may not replay exactly: %v\n", err)
		return ""
	}
	return path
}
