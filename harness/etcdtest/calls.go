package etcdtest

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stormwatch/stormwatch/internal/shell"
)

const callPrefix = "call-"

// calls counts how often each running test has called Explore or Chaos. It needs no lock, because such tests are never parallel.
var calls = map[*testing.T]int{}

// inOwnTest calls search with a test under which the names of its runs are unique. That is t itself for a test's first call of Explore or
// Chaos, and a subtest named call-2, call-3 and so on for later calls.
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
	subtests := shell.SelectedSubtests(flag.Lookup("test.run").Value.String(), t.Name())
	isRun := func(name string) bool { return !strings.HasPrefix(name, callPrefix) }
	return len(subtests) > 0 && !slices.ContainsFunc(subtests, isRun)
}
