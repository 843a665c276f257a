package search

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/internal/model/runstate"
	"github.com/stormwatch/stormwatch/internal/shell"
)

// A child gets the arguments, environment and directory with which this process started, because it repeats any changes that TestMain and
// the test have made to them since.
var (
	startArgs   = slices.Clone(os.Args[1:])
	startEnv    = os.Environ()
	startDir, _ = os.Getwd()
)

// Exit is the result and output of a child process that has ended.
type Exit struct {
	// Began reports whether the process has reached its run.
	Began bool
	// Result is the run's result as JSON, or nil if the run did not finish. Journal is the log of its events so far.
	Result, Journal []byte
	// Output is what the run has printed, and OtherOutput what the process has printed before and after it.
	Output, OtherOutput string
	// BriefOutput is a shortened Output, which has only the last lines that the code under test has logged.
	BriefOutput string
	// Err is nil if the exit status was zero.
	Err error
	// Killed means that the process was killed because the pool's context ended.
	Killed bool

	run string
}

// Status describes how the process has ended.
func (e *Exit) Status() string {
	if e.Err == nil {
		return "exit status 0"
	}
	return e.Err.Error()
}

func execute(ctx context.Context, o ChildOrder) *Exit {
	exit := &Exit{run: o.Run}
	o.Parent = os.Getpid()
	// Keep the name short. The directory becomes the child's TMPDIR, and the path of a Unix socket is limited to about 100 bytes.
	o.Dir, exit.Err = os.MkdirTemp("", "")
	if exit.Err != nil {
		return exit
	}
	defer os.RemoveAll(o.Dir)

	exit.Err = runProcess(ctx, o)
	exit.Killed = exit.Err != nil && ctx.Err() != nil

	// Ignore read errors, because the process may have died before it wrote these files.
	exit.Result, _ = os.ReadFile(filepath.Join(o.Dir, resultFile))
	exit.Journal, _ = os.ReadFile(filepath.Join(o.Dir, journalFile))
	exit.Began = exit.Journal != nil
	exit.readOutput(filepath.Join(o.Dir, outputFile))
	repeatInputs(filepath.Join(o.Dir, inputsFile))
	return exit
}

func runProcess(ctx context.Context, o ChildOrder) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	order, err := json.Marshal(o)
	if err != nil {
		return err
	}
	output, err := os.Create(filepath.Join(o.Dir, outputFile))
	if err != nil {
		return err
	}
	defer output.Close()

	cmd := exec.CommandContext(ctx, binary, arguments(o)...)
	cmd.Dir = startDir
	cmd.Env = append(slices.Clip(startEnv),
		orderVariable+"="+string(order),
		// All runs have the same seed, and so generate the same temporary file names. Each therefore needs its own directory.
		"TMPDIR="+o.Dir,
		runstate.FastDirEnv+"="+runstate.FastDir(),
		"GOMAXPROCS=1",
		"GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"),
	)
	cmd.Stdout = output
	cmd.Stderr = output
	return cmd.Run()
}

// keptFlags are the flags of package testing that a child inherits. The others are reset to their defaults, because they select tests, or
// name files that only the parent may write. test.fuzztime is kept only because it cannot parse its own default; it has no effect without
// test.fuzz.
var keptFlags = []string{"test.short", "test.fullpath", "test.gocoverdir", "test.fuzztime", "test.artifacts", "test.outputdir"}

// arguments returns the arguments of this process, changed so that they select one run.
func arguments(o ChildOrder) []string {
	var overrides []string
	flag.Visit(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "test.") && !slices.Contains(keptFlags, f.Name) {
			overrides = append(overrides, fmt.Sprintf("-%s=%s", f.Name, f.DefValue))
		}
	})
	// With -test.v=test2json, package testing prints a test's log at once, and marks its own status lines, so that readOutput can remove
	// them.
	overrides = append(overrides, "-test.v=test2json", "-test.run="+shell.TestPattern(o.Test+"/"+o.Run))
	if logsInputs() {
		overrides = append(overrides, fmt.Sprintf("-%s=%s", inputsFlag, filepath.Join(o.Dir, inputsFile)))
	}

	flags := max(len(startArgs)-flag.NArg(), 0)
	if flags > 0 && startArgs[flags-1] == "--" {
		flags--
	}
	return slices.Concat(startArgs[:flags], overrides, startArgs[flags:])
}
