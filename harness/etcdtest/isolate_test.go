package etcdtest_test

import (
	"fmt"
	"log"
	"os"
	"regexp"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

var isolated = etcdtest.Options{Isolate: true, Runs: 3, Strict: true}

// onError returns a test body that makes one read in a background goroutine, and calls react there if the read fails.
func onError(react func()) chaosBody {
	return func(t *testing.T, etcd *etcdtest.Cluster) {
		go func() {
			if len(readKeys(t, etcd, 1)) > 0 {
				react()
			}
		}()
		time.Sleep(5 * time.Minute)
	}
}

func readOnce(t *testing.T, etcd *etcdtest.Cluster) { readKeys(t, etcd, 1) }

var (
	workers   = new(sync.WaitGroup)
	timers    = sync.Pool{New: func() any { return time.NewTimer(0) }}
	lazyQueue = sync.OnceValue(func() chan int { return make(chan int, 1) })
)

func TestIsolatedRunsShareNoState(t *testing.T) {
	if !inChild(t, "PASS", `3 runs passed, 2 with a fault`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		workers.Go(func() { select {} })
		timer := timers.Get().(*time.Timer)
		defer timers.Put(timer)
		timer.Reset(time.Second)
		lazyQueue() <- 1
		prometheus.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "runs_total"}))

		type janitor struct{ stop chan struct{} }
		runtime.SetFinalizer(&janitor{make(chan struct{})}, func(j *janitor) { close(j.stop) })
		runtime.AddCleanup(new(janitor), func(stop chan struct{}) { close(stop) }, make(chan struct{}))
		runtime.GC()
		readOnce(t, etcd)
	}, isolated)
}

func TestIsolatedCrashIsOneRunWithItsStory(t *testing.T) {
	for name, c := range map[string]struct {
		react func()
		want  string
	}{
		"a panic fails the run and reports exit status 2": {
			func() { panic("no etcd") }, `(?s)panic: no etcd.*ended during the run \(exit status 2\)`,
		},
		"log.Fatal fails the run and reports exit status 1": {
			func() { log.Fatal("no etcd") }, `(?s)no etcd.*ended during the run \(exit status 1\)`,
		},
		"os.Exit fails the run even with exit status 0": {func() { os.Exit(0) }, `ended during the run \(exit status 0\)`},
	} {
		t.Run(name, func(t *testing.T) {
			if inChild(t, "FAIL", c.want, `run 2 failed:\n.* Range /0 +FAULT: times out`) {
				etcdtest.Chaos(t, onError(c.react), isolated)
			}
		})
	}
}

func TestIsolationKeepsTheOrderOfRuns(t *testing.T) {
	testutil.SkipIfShort(t)
	if !isChild() {
		output := runChild(t, t.Name())
		runs := func(name string) (names []string) {
			for _, match := range regexp.MustCompile(`--- PASS: \w+/`+name+`/(\S+)`).FindAllStringSubmatch(output, -1) {
				names = append(names, match[1])
			}
			return names
		}
		require.Len(t, runs("true"), 14, output)
		require.Equal(t, runs("false"), runs("true"))
		return
	}
	for _, isolate := range []bool{false, true} {
		t.Run(fmt.Sprint(isolate), func(t *testing.T) {
			body := func(t *testing.T, etcd *etcdtest.Cluster) { readKeys(t, etcd, 3) }
			etcdtest.Chaos(t, body, etcdtest.Options{Isolate: isolate, Runs: 14})
		})
	}
}

func TestMisuseOfIsolateFailsWithAdvice(t *testing.T) {
	for name, c := range map[string]struct {
		advice string
		test   func(*testing.T)
	}{
		"Run rejects Isolate":     {"only Chaos has Options.Isolate", func(t *testing.T) { etcdtest.Run(t, readOnce, isolated) }},
		"Explore rejects Isolate": {"only Chaos has Options.Isolate", func(t *testing.T) { etcdtest.Explore(t, readOnce, isolated) }},
		"Start rejects Isolate":   {"only Chaos has Options.Isolate", func(t *testing.T) { etcdtest.Start(t, isolated) }},
		"two isolated calls of Chaos in one test are rejected": {"give each call a subtest", func(t *testing.T) {
			etcdtest.Chaos(t, readOnce, isolated)
			etcdtest.Chaos(t, readOnce, isolated)
		}},
		"a subtest whose name differs in the child process is rejected": {"the test must keep its name", func(t *testing.T) {
			t.Run(fmt.Sprint(os.Getpid()), func(t *testing.T) { etcdtest.Chaos(t, readOnce, isolated) })
		}},
		"a cleanup that fails in the child process is reported": {"the body passed, but its process failed", func(t *testing.T) {
			t.Cleanup(t.Fail)
			etcdtest.Chaos(t, readOnce, isolated)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if isChild() {
				c.test(t)
				return
			}
			require.Contains(t, runChild(t, t.Name()), c.advice)
		})
	}
}

// TestCostOfIsolation logs the time of a run with and without Isolate. Use -parallel 1 for one worker. A run took 37 ms without Isolate,
// and 89 ms with Isolate (etcd 3.7.4, two shared cores):
//
//	go test -v ./harness/etcdtest -run CostOfIsolation -all -parallel 1
func TestCostOfIsolation(t *testing.T) {
	testutil.Nightly(t)
	const runs = 100
	took := map[bool]time.Duration{}
	for _, isolate := range []bool{false, true} {
		began := time.Now()
		t.Run(fmt.Sprint("isolate=", isolate), func(t *testing.T) {
			etcdtest.Chaos(t, cacheBody(flawless), etcdtest.Options{Isolate: isolate, Runs: runs})
		})
		took[isolate] = time.Since(began) / runs
	}
	t.Logf("a run takes %v, and %v with Isolate", took[false], took[true])
}
