package etcdtest

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
)

const callPrefix = "call-"

// calls counts the searches of each running test. Such tests are never parallel.
var calls = map[*testing.T]int{}

// inOwnTest gives a search a test in which the names of its runs are unique: t for the first, and a subtest for each later one.
func inOwnTest(t *testing.T, search func(*testing.T)) {
	t.Helper()
	calls[t]++
	t.Cleanup(func() { delete(calls, t) })

	selected := false
	run := func(t *testing.T) {
		t.Helper()
		selected = true
		search(t)
	}
	if calls[t] > 1 {
		if !t.Run(fmt.Sprint(callPrefix, calls[t]), run) {
			t.FailNow()
		}
	} else if !selectsOnlyLaterCalls(t) {
		run(t)
	}
	if !selected {
		t.Log("etcdtest: this call was left out by -run or -skip")
	}
}

func selectsOnlyLaterCalls(t *testing.T) bool {
	subtests := selectedSubtests(flag.Lookup("test.run").Value.String(), t.Name())
	isRun := func(name string) bool { return !strings.HasPrefix(name, callPrefix) }
	return len(subtests) > 0 && !slices.ContainsFunc(subtests, isRun)
}
