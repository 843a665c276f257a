// Package realtime keeps Stormwatch's own real-time tests from failing because the machine was too busy to schedule them. Only tests may
// import it.
//
//	r := realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
//		s.Body = func(w *harness.World) { …; require.True(a, member.Leads()) }
//		return harness.Execute(t.Context(), embedded.Engine{}, s, c, o)
//	})
package realtime

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// Repeat is [harness.Repeat] for a run that makes assertions on its Attempt. If an assertion fails in a run with a scheduling delay, the
// run is repeated. Without such a delay, the failed assertion fails the test. Finally, Repeat calls [EndIfStalled].
func Repeat(t testing.TB, run func(*Attempt) *harness.Result) *harness.Result {
	t.Helper()
	r := harness.Repeat(t, func() *harness.Result {
		t.Helper()
		a := &Attempt{TB: t}
		var r *harness.Result
		a.Try(func() { r = run(a) })

		failure := a.Failure()
		if failure == "" {
			return r
		}
		if r == nil || r.Stalled == nil {
			t.Fatalf("%s\n%v", failure, r)
		}
		return &harness.Result{
			Scenario: r.Scenario, Engine: r.Engine, Manager: r.Manager, Stalled: r.Stalled,
			Outcome: record.NotJudged, Cause: fmt.Sprintf("%v; meanwhile an assertion failed: %s", r.Stalled, failure),
		}
	})

	EndIfStalled(t, r)
	return r
}

// EndIfStalled ends the test with [testutil.Stalled] if a run was not judged because of a scheduling delay on the machine. Any other cause
// may be a bug, and is left to the test.
func EndIfStalled(t testing.TB, r *harness.Result) {
	t.Helper()
	spoiled := r.Outcome == record.NotJudged && r.Stalled != nil
	if spoiled && !r.Usage {
		testutil.Stalled(t, r.Cause)
	}
}

// Attempt is a testing.TB for one run. Errorf, Fatalf and FailNow, and so all assertions of testify, fail only that run and not the test.
type Attempt struct {
	testing.TB

	mu       sync.Mutex
	failures []string
}

// errFailNow is the panic value of FailNow. In a scenario's body, the run recovers it and returns a result.
var errFailNow = errors.New("an assertion of the test failed")

// Errorf records a failure.
func (a *Attempt) Errorf(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failures = append(a.failures, fmt.Sprintf(format, args...))
}

// Fatalf is Errorf followed by FailNow.
func (a *Attempt) Fatalf(format string, args ...any) {
	a.Errorf(format, args...)
	a.FailNow()
}

// FailNow ends the scenario's body, or the function that Try has called.
func (a *Attempt) FailNow() {
	if a.Failure() == "" {
		a.Errorf("%v", errFailNow)
	}
	panic(errFailNow)
}

// Try calls f, and returns even if f ends with FailNow. Use it for assertions outside the scenario's body, when the run's result is still
// needed afterwards.
func (a *Attempt) Try(f func()) {
	defer func() {
		if cause := recover(); cause != nil && cause != errFailNow {
			panic(cause)
		}
	}()
	f()
}

// Failure returns the messages of the failed assertions; empty if there are none.
func (a *Attempt) Failure() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(a.failures, "\n")
}
