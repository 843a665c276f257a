package realtime

import (
	"fmt"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
)

// fakeTest records how a test has ended.
type fakeTest struct {
	testing.TB
	end string
}

func (f *fakeTest) Logf(string, ...any)               {}
func (f *fakeTest) Skipf(format string, args ...any)  { f.exit("skipped: "+format, args...) }
func (f *fakeTest) Fatalf(format string, args ...any) { f.exit("failed: "+format, args...) }

func (f *fakeTest) exit(format string, args ...any) {
	f.end = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestOnlyAStallRepeatsOrSkips(t *testing.T) {
	type run = func(*Attempt) *harness.Result
	stall := &harness.StalledError{}
	returns := func(r harness.Result) run { return func(*Attempt) *harness.Result { return &r } }
	asserts := func(r harness.Result) run {
		return func(a *Attempt) *harness.Result {
			a.Try(func() { require.Fail(a, "wrong count") })
			return &r
		}
	}
	passed := harness.Result{Outcome: record.Passed}
	spoiled := returns(harness.Result{Outcome: record.NotJudged, Cause: "too slow", Stalled: stall})
	disturbed := asserts(harness.Result{Outcome: record.Passed, Stalled: stall})

	for name, test := range map[string]struct {
		runs     []run
		ci, tier string
		want     string
	}{
		"repeats runs with a scheduling delay until one without a delay passes": {
			runs: []run{spoiled, disturbed, returns(passed)}, want: "^returned: passed",
		},
		"skips the test after three runs with a scheduling delay": {
			runs: []run{spoiled, spoiled, spoiled}, want: "^skipped: not judged: too slow",
		},
		"fails the test in CI after three runs with a scheduling delay": {
			runs: []run{spoiled, spoiled, spoiled}, ci: "true", want: "^failed: not judged: too slow",
		},
		"fails the test in the long tier after three runs with a scheduling delay": {
			runs: []run{spoiled, spoiled, spoiled}, tier: "long", want: "^failed: not judged: too slow",
		},
		"skips the test when an assertion fails in each of three runs with a scheduling delay": {
			runs: []run{disturbed, disturbed, disturbed}, want: "(?s)^skipped: .*stalled.*wrong count",
		},
		"fails the test at once when an assertion fails without a scheduling delay": {
			runs: []run{asserts(passed)}, want: "(?s)^failed: .*wrong count",
		},
		"fails the test at once when an assertion fails before the run has a result": {
			runs: []run{func(a *Attempt) *harness.Result { a.FailNow(); return nil }}, want: "^failed",
		},
		"does not repeat a run that is not judged and had no scheduling delay": {
			runs: []run{returns(harness.Result{Outcome: record.NotJudged})}, want: "^returned: not judged",
		},
		"does not repeat a run that failed although it had a scheduling delay": {
			runs: []run{returns(harness.Result{Outcome: record.Failed, Stalled: stall})}, want: "^returned: failed",
		},
		"does not repeat a run with a usage error although it had a scheduling delay": {
			runs: []run{returns(harness.Result{Outcome: record.NotJudged, Usage: true, Stalled: stall})}, want: "^returned: not judged",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("CI", test.ci)
			t.Setenv("STORMWATCH_TIER", test.tier)
			fake := &fakeTest{TB: t}
			count := 0

			var running sync.WaitGroup
			running.Go(func() {
				r := Repeat(fake, func(a *Attempt) *harness.Result {
					count++
					return test.runs[count-1](a)
				})
				fake.end = fmt.Sprint("returned: ", r.Outcome)
			})
			running.Wait()

			require.Regexp(t, test.want, fake.end)
			require.Len(t, test.runs, count)
		})
	}
}
