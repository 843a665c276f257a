package harness_test

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"

	"github.com/stormwatch/stormwatch/internal/shell"
)

// testBinary is this program, as a word for the shell.
var testBinary = shell.Quote(os.Args[0])

func TestMain(m *testing.M) {
	// The parallel tests run in real time, and mostly wait. -parallel overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	m.Run()
}
