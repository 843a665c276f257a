// Package realtime keeps our own tests in real time from failing because the machine stalled. Only tests may import it.
//
//	r := realtime.Repeat(t, func(a *realtime.Attempt) *harness.Result {
//		s.Body = func(w *harness.World) { …; require.True(a, alpha.Outdated()) }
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

// Repeat is [harness.Repeat] for a run with assertions, which it makes on its Attempt. If one fails while the machine stalls, the run is
// repeated too. Without a stall it fails the test. Repeat ends with [EndIfStalled].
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

// EndIfStalled ends the test with [testutil.Stalled] if a machine stall has left a run not judged. Any other cause may be a bug, and is
// left to the test.
func EndIfStalled(t testing.TB, r *harness.Result) {
	t.Helper()
	spoiled := r.Outcome == record.NotJudged && r.Stalled != nil
	if spoiled && !r.Usage {
		testutil.Stalled(t, r.Cause)
	}
}

// Attempt is a test in which Errorf, Fatalf and FailNow, and so all assertions of testify, fail only one run.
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

// Try calls f, and returns even if f ends with FailNow. It is for assertions beside a run, whose result is still needed.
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
