package cli

import (
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/harness/replay"
)

// answer is a message from a child: a run's result or, before that, what the run is waiting for.
type answer struct {
	Result *harness.Result
	Waits  string
}

// Child carries out runs in a process that [Execute] has started for them; it then ends the process and does not return. In every other
// process it returns at once. [Main] calls it. A test that calls [Execute] must call it first in TestMain, with the same catalogue:
//
//	func TestMain(m *testing.M) {
//		cli.Child(catalogue)
//		os.Exit(m.Run())
//	}
func Child(c Catalogue) {
	file := os.Getenv(childOrder)
	if file == "" {
		return
	}
	keepPipe()
	var orders []order
	text, err := os.ReadFile(file)
	if err == nil {
		err = errors.Join(json.Unmarshal(text, &orders), os.Remove(file)) // the removal tells the parent that the run has begun
	}
	if err == nil {
		c.keys, err = receiveKeys(os.Stdin)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", childOrder, err)
		os.Exit(exitUsage)
	}
	os.Args = os.Args[:1] // testing.Main would read the command's arguments as its own flags
	pipe := gob.NewEncoder(os.NewFile(childPipe, "answers"))
	over := false // a run could not be judged, so the parent has stopped listening
	var tests []testing.InternalTest
	for _, o := range orders {
		tests = append(tests, testing.InternalTest{Name: o.Story.Name, F: func(t *testing.T) {
			if over {
				return
			}
			r := o.carryOut(t, c, func(what string) { _ = pipe.Encode(answer{Waits: what}) }) // without a parent the run soon ends
			over = r.Outcome == record.NotJudged
			if err := pipe.Encode(answer{Result: r}); err != nil {
				panic(err) // FailNow would look like a manager calling os.Exit
			}
		}})
	}
	testing.Main(func(string, string) (bool, error) { return true, nil }, tests, nil, nil)
}

// carryOut executes an order in this process, in the current directory.
func (o order) carryOut(t *testing.T, c Catalogue, waits func(what string)) *harness.Result {
	e, unknown := findEngine(o.Engine)
	m, err := o.candidate(c)
	if err := errors.Join(unknown, err); err != nil {
		return o.without(err)
	}
	ctx := context.Background()
	if o.Engine != virtualName {
		// Members in real time must be stopped and their directories removed, even if the user interrupts.
		interruptible, restore := signal.NotifyContext(ctx, syscall.SIGTERM)
		defer restore()
		ctx = interruptible
	}
	made := e.make(t, o.Seed)
	if o.Story.Fault != "" {
		one := bench.Case{Name: o.Story.Name, Fault: o.Story.Fault}
		return bench.Run(ctx, made, one, m, bench.Options{Seed: o.Seed, Workload: o.Workload, Dir: ".", Set: o.Set})
	}
	s, err := o.Story.scenario(c)
	if err != nil {
		return o.without(err)
	}
	options := harness.Options{Seed: o.Seed, Workload: o.Workload, Dir: "."}
	if o.Brief {
		timing := m.TimingOn(made).Brief()
		options.Timing = &timing
	}
	if o.Engine == virtualName {
		replay.Prepare(o.Seed)
	}
	if isProgram(o.Manager) {
		options.Log = harnessLog(waits)
	}
	r := harness.Execute(ctx, made, s, m, options)
	if o.Lean {
		r.Digest, r.Record = r.Record.Digest(), nil
	}
	return r
}

// harnessLog returns a logger that forwards only the harness's warnings, which have no logger name.
func harnessLog(warn func(text string)) *zap.Logger {
	core := zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(io.Discard), zap.WarnLevel)
	return zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if e.LoggerName == "" {
			warn(e.Message)
		}
		return nil
	}))
}
