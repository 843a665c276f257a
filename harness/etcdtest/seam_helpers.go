package etcdtest

import (
	"runtime"
	"slices"
	"sync"

	"github.com/stormwatch/stormwatch/harness/internal/etcd/members"
	"github.com/stormwatch/stormwatch/internal/goroutine"
)

// testSite returns the file and line at which the test has called a method of Cluster. Like t.Log, it skips functions that have called
// t.Helper.
func (f *fixture) testSite() string {
	frames := goroutine.Callers()
	helpers := f.helpers()
	others := slices.DeleteFunc(slices.Clone(frames), func(frame goroutine.Frame) bool { return helpers[frame.Function] })
	if site := goroutine.Site(others); site != "" {
		return site
	}
	return goroutine.Site(frames)
}

// helpers returns the functions that have called t.Helper. It reads unexported fields of package testing, and returns nil if a Go release
// has changed them.
func (f *fixture) helpers() map[string]bool {
	owner := []string{"common"}
	if f.connections != nil {
		// The t of a synctest bubble records its helpers in its parent.
		owner = []string{"common", "parent"}
	}
	mu, muErr := members.PrivateField[sync.RWMutex]("helpers", f.t, append(owner, "mu")...)
	counters, err := members.PrivateField[map[uintptr]struct{}]("helpers", f.t, append(owner, "helperPCs")...)
	if muErr != nil || err != nil {
		return nil
	}

	mu.RLock()
	defer mu.RUnlock()
	functions := map[string]bool{}
	for counter := range *counters {
		frame, _ := runtime.CallersFrames([]uintptr{counter}).Next()
		functions[frame.Function] = true
	}
	return functions
}
