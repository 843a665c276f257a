package isolate

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

const (
	orderVariable = "STORMWATCH_ISOLATED_RUN"

	outputFile  = "etcdtest-output"
	journalFile = "etcdtest-journal"
	resultFile  = "etcdtest-result"

	beginMark = "etcdtest: the isolated run begins\n"
	endMark   = "etcdtest: the isolated run ends\n"
)

// Order is the task of a child process.
type Order struct {
	// Caller is the test that asks for the run. Run is a subtest of Test, which is Caller or below it.
	Caller, Test, Run string
	Dir               string
	Parent            int
	Settings
}

// Settings are the part of an order that changes during a search.
type Settings struct {
	// Single is true if the user has asked for just this run.
	Single bool
	Seed   uint64
	// Spins are the places where earlier runs have looped without a pause.
	Spins   []string
	Profile chaos.Profile
}

// Own is the order of this process. It is nil unless a Pool has started it.
var Own = takeOrder()

// stdout stays the same if a test replaces os.Stdout.
var stdout = os.Stdout

func takeOrder() *Order {
	var o Order
	if json.Unmarshal([]byte(os.Getenv(orderVariable)), &o) != nil {
		return nil
	}
	os.Unsetenv(orderVariable) // the test may start processes too
	o.exitWithParent()
	return &o
}

// exitWithParent ends this process when it is an orphan. It uses a timer, since a check for leaks would find a goroutine.
func (o *Order) exitWithParent() {
	if os.Getppid() != o.Parent {
		os.Exit(1)
	}
	time.AfterFunc(time.Second, o.exitWithParent)
}

// Serve calls run, and leaves its result for the parent as JSON. What run writes to the journal survives a crash.
func (o *Order) Serve(t *testing.T, run func(journal io.Writer) (result any)) error {
	t.Helper()
	journal, err := os.Create(filepath.Join(o.Dir, journalFile))
	if err != nil {
		return err
	}
	defer journal.Close()

	fmt.Fprint(stdout, beginMark)
	result, err := json.Marshal(run(journal))
	fmt.Fprint(stdout, endMark)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(o.Dir, resultFile), result, 0o600)
}
