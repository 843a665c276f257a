package testutil

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// tierVariable selects how much is tested.
const tierVariable = "STORMWATCH_TIER"

// tier is a set of tests: quick, long or night. Each tier includes the tiers before it.
type tier int

const (
	quick tier = iota
	long
	night
)

var all = flag.Bool("all", false, "run every test at its full length, as "+tierVariable+"=night does")

// Check STORMWATCH_TIER at startup, so that an invalid value ends the process before its first test.
func init() { selectedTier() }

// selectedTier reads the variable at each call, since Go's test cache notices only what is read while tests run.
func selectedTier() tier {
	if *all {
		return night
	}

	name := os.Getenv(tierVariable)
	selected, ok := map[string]tier{"": quick, "quick": quick, "long": long, "night": night}[name]
	if !ok {
		fmt.Fprintf(os.Stderr, "%s is %q: want quick, long or night\n", tierVariable, name)
		os.Exit(2)
	}
	return selected
}

// Long skips a test under -short, and in the quick tier unless -run names it. The test function itself must call it, since make test-long
// looks for the call there.
func Long(t testing.TB) {
	t.Helper()
	caller, _, _, _ := runtime.Caller(1)
	if !strings.HasSuffix(runtime.FuncForPC(caller).Name(), "."+t.Name()) {
		t.Fatal("call testutil.Long in the top-level test function: make test-long does not find it in a helper or a subtest")
	}

	SkipIfShort(t)
	if selectedTier() < long && !isNamed(t) {
		t.Skipf("it is long: name it with -run, or set %s=long", tierVariable)
	}
}

// Nightly skips a test or subtest unless the tier is night or -run names it. A step of make night must test its package in that tier.
func Nightly(t testing.TB) {
	t.Helper()
	if !IsNightly() && !isNamed(t) {
		t.Skipf("it is nightly: name it with -run, or set %s=night", tierVariable)
	}
}

// IsNightly reports whether the tier is night, for a test that does more then. Call it only while tests run.
func IsNightly() bool { return selectedTier() == night }

// Unavailable ends a test that needs a special flag or build, with advice on how to run it. If -run names the test, it fails, since go test
// shows a skip only with -v. Otherwise it is skipped.
func Unavailable(t testing.TB, advice string) {
	t.Helper()
	if isNamed(t) {
		t.Fatal("not run:", advice)
	}
	t.Skip(advice)
}

// isNamed reports whether the flag -run selects the running test specifically. A pattern that matches any test, such as "." or "^Test",
// does not count.
func isNamed(t testing.TB) bool {
	patterns := strings.Split(testFlag[string]("run"), "/")
	level := strings.Count(t.Name(), "/")
	if level >= len(patterns) {
		return false
	}

	// A slash inside parentheses splits the pattern into invalid parts. Such a part counts as naming the test.
	matchesAny, _ := regexp.MatchString(patterns[level], "Test")
	return !matchesAny
}
