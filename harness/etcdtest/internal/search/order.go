package search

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

// ChildOrder tells a child process which run to make. It is passed as JSON in an environment variable.
type ChildOrder struct {
	// Caller is the name of the test that has called Chaos. Run is the name of a subtest of Test, and Test is Caller or one of its
	// subtests.
	Caller, Test, Run string
	Dir               string
	Parent            int
	Settings
}

// Settings are the part of an order that changes during a search.
type Settings struct {
	// Single is true if the user has selected just this run.
	Single bool
	Seed   uint64
	// Spins lists the functions and lines at which earlier runs had a busy loop.
	Spins   []string
	Profile chaos.Profile
}

// OwnOrder is the order that this process has got from its parent. It is nil unless a Pool has started this process.
var OwnOrder = takeOrder()

// stdout is the original standard output, in case a test replaces os.Stdout.
var stdout = os.Stdout

func takeOrder() *ChildOrder {
	var o ChildOrder
	if json.Unmarshal([]byte(os.Getenv(orderVariable)), &o) != nil {
		return nil
	}
	// Processes that the test itself starts must not inherit the order.
	os.Unsetenv(orderVariable)
	o.exitWithParent()
	return &o
}

// exitWithParent checks every second whether the parent process has died, and then exits. It uses a timer, because a goroutine leak check
// would report a goroutine.
func (o *ChildOrder) exitWithParent() {
	if os.Getppid() != o.Parent {
		os.Exit(1)
	}
	time.AfterFunc(time.Second, o.exitWithParent)
}

// Serve calls run, and leaves its result for the parent as JSON. What run writes to the journal survives a crash.
func (o *ChildOrder) Serve(t *testing.T, run func(journal io.Writer) (result any)) error {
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
