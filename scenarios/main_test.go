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
	// the flag -parallel is parsed later and overrides this
	if err := flag.Set("test.parallel", fmt.Sprint(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	os.Exit(testutil.RunWithWorkers(m))
}
