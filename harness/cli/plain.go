package cli

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/pflag"

	"github.com/stormwatch/stormwatch/harness/cli/internal/progress"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/replay"
)

// plainFlag is the value of --plain, for commands whose runs should replay exactly.
type plainFlag struct{ plain bool }

func (p *plainFlag) add(f *pflag.FlagSet) {
	f.BoolVar(&p.plain, "plain", false,
		"in virtual time, skip compiling a replay build; a seed may then not replay exactly")
}

// worker returns a command's worker. It uses a replay build if possible, unless --plain is set or no engine is virtual. It blocks during
// the build; cancelling ctx stops the build.
func (p *plainFlag) worker(ctx context.Context, c Catalogue, engines []runner.Engine, stderr io.Writer) runner.Worker {
	w := runner.Worker{Keys: c.keys}
	if p.plain || !slices.ContainsFunc(engines, func(e runner.Engine) bool { return e.Kind == runner.Virtual }) {
		return w
	}
	w.Binary = replayBinary(ctx, stderr)
	return w
}

// replayBinary returns the path of a replay build of this program. It returns "" if this process already is one, or if the build fails. A
// failure prints a warning, unless ctx has ended, which the command reports itself. The build takes seconds, or minutes the first time,
// when the Go runtime and everything above it is compiled.
func replayBinary(ctx context.Context, stderr io.Writer) string {
	if replay.Built() || ctx.Err() != nil {
		return ""
	}
	fmt.Fprintln(stderr, "recompiling this program so that a seed replays exactly, from this folder's Go module: minutes the first "+
		"time, then seconds; --plain skips this")
	p := progress.NewBuild(stderr)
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
