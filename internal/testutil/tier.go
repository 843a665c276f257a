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

// A tier includes the tiers before it.
type tier int

const (
	quick tier = iota
	long
	night
)

var all = flag.Bool("all", false, "run every test at its full length, as "+tierVariable+"=night does")

// A wrong value ends the process before its first test.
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

// Unavailable ends a test that lacks its own flag or build, with advice on how to run it. If -run names the test, it fails, since
// go test shows a skip only with -v. Otherwise it is skipped.
func Unavailable(t testing.TB, advice string) {
	t.Helper()
	if isNamed(t) {
		t.Fatal("not run:", advice)
	}
	t.Skip(advice)
}

// isNamed reports whether -run has chosen a running test from among its siblings. A pattern such as "." or "^Test" chooses nothing.
func isNamed(t testing.TB) bool {
	patterns := strings.Split(testFlag[string]("run"), "/")
	level := strings.Count(t.Name(), "/")
	if level >= len(patterns) {
		return false
	}

	matchesAny, _ := regexp.MatchString(patterns[level], "Test") // false for a pattern that a slash in parentheses has cut
	return !matchesAny
}
