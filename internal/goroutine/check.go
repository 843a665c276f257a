package goroutine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

// testedVersions are the Go versions whose stack dumps, internal struct layouts and scheduler this package is known to work with.
var testedVersions = []string{"1.27"}

// TestedVersions names the versions of Go that are known to work, for a message.
func TestedVersions() string { return "Go " + strings.Join(testedVersions, " or ") }

func isTestedGo() bool {
	return slices.ContainsFunc(testedVersions, func(version string) bool { return strings.HasPrefix(runtime.Version(), "go"+version) })
}

var runtimeCheck struct {
	once sync.Once
	err  error
}

// CheckRuntime returns an error if this package misreads a goroutine's bubble, labels or wait state under the current Go version, which
// would lead to wrong verdicts. Only the first call checks. The caller must be outside any bubble.
func CheckRuntime(t *testing.T) error {
	runtimeCheck.once.Do(func() { runtimeCheck.err = checkRuntime(t, Parse) })
	return runtimeCheck.err
}

const (
	probeLabel = "stormwatch-probe"
	probeValue = "1"
)

func checkRuntime(t *testing.T, parse func(dump string) []Info) (err error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	debug := os.Getenv("GODEBUG")
	defer os.Setenv("GODEBUG", debug)
	os.Setenv("GODEBUG", debug+",tracebacklabels=1")

	synctest.Test(t, func(*testing.T) {
		pprof.Do(context.Background(), pprof.Labels(probeLabel, probeValue), func(context.Context) { err = checkProbe(parse) })
	})
	if err != nil {
		return fmt.Errorf("virtual time does not work with %s: %w; use %s, or a newer Stormwatch", runtime.Version(), err, TestedVersions())
	}
	return nil
}

// checkProbe starts a goroutine that blocks on a channel and then on a mutex, and checks that parse reads both states correctly.
func checkProbe(parse func(string) []Info) error {
	var mu sync.Mutex
	mu.Lock()
	defer mu.Unlock()
	proceed := make(chan struct{})
	go probe(proceed, &mu)

	synctest.Wait()
	g := findProbe(parse)
	close(proceed)
	switch {
	case g.Bubble == 0:
		return errors.New("cannot read a goroutine's bubble")
	case g.Parent == 0:
		return errors.New("cannot read who has started a goroutine")
	case g.Label(probeLabel) != probeValue || Label(probeLabel) != probeValue:
		return errors.New("cannot read a goroutine's labels")
	case !g.IsDurable():
		return errors.New("cannot read that a goroutine waits for a channel")
	}

	for range yieldsPerDump {
		runtime.Gosched()
		g = findProbe(parse)
		if g.WaitsForMutex() && !g.IsBusy() {
			return nil
		}
	}
	return errors.New("cannot read that a goroutine waits for a mutex")
}

func probe(proceed <-chan struct{}, mu *sync.Mutex) {
	<-proceed
	mu.Lock()
	defer mu.Unlock()
}

// findProbe returns the goroutine that runs the function probe, or the zero Info. It does not parse the other goroutines. Their states
// differ from one process to the next, so the allocations would too, and exact replay needs an identical heap.
func findProbe(parse func(string) []Info) Info {
	for text := range bytes.SplitSeq(dump(true, 1<<16), []byte("\n\n")) {
		if !bytes.Contains(text, []byte("/internal/goroutine.probe(")) {
			continue
		}
		if found := parse(string(text)); len(found) > 0 {
			return found[0]
		}
	}
	return Info{}
}
