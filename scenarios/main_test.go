package scenarios_test

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Runs in real time mostly wait, so more of them can run in parallel than there are processors.
func TestMain(m *testing.M) {
	// This only sets the default. A -parallel on the command line is parsed later, and overrides it.
	if err := flag.Set("test.parallel", fmt.Sprint(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	os.Exit(testutil.RunWithWorkers(m))
}
