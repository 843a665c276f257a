package harness_test

import (
	"flag"
	"runtime"
	"strconv"
	"testing"
)

var all = flag.Bool("all", false, "also run the slow tests in real time, as make test-real-time does")

func TestMain(m *testing.M) {
	// The parallel tests run in real time, and mostly wait. -parallel overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	m.Run()
}

// skipUnlessAll skips a slow test whose code a quicker one covers.
func skipUnlessAll(t *testing.T) {
	t.Helper()
	if !*all {
		t.Skip("it is slow: -all runs it, as make test-real-time does")
	}
}
