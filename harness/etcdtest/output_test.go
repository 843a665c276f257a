package etcdtest_test

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The tests in this file check what a user sees. Each runs itself in a child process, where it may fail.

const childVariable = "STORMWATCH_TEST_CHILD"

func isChild() bool { return os.Getenv(childVariable) != "" }

// inChild returns true in a child process, where the caller goes on to run its body. In the parent, it runs the current test in a child,
// requires the given result ("PASS" or "FAIL") and output that matches each pattern, and returns false.
func inChild(t *testing.T, result string, patterns ...string) bool {
	t.Helper()
	testutil.SkipIfShort(t)
	if isChild() {
		return true
	}
	output := runChild(t, "^"+t.Name()+"$")
	for _, pattern := range append(patterns, "--- "+result+": "+t.Name()+" ") {
		require.Regexp(t, pattern, output)
	}

	again := regexp.MustCompile(`(?s)run \d+ (failed:.*?again: go test [^\n]+ -run '([^']+)')`).FindStringSubmatch(output)
	if again != nil && !strings.Contains(output, "may not repeat") {
		require.Contains(t, runChild(t, again[2]), "run 1 "+again[1], "the command repeats only that run")
	}
	return false
}

func runChild(t *testing.T, pattern string, flags ...string) string {
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=2m", "-test.run="+pattern)
	child.Args = append(child.Args, flags...)
	child.Env = append(os.Environ(), childVariable+"=1")
	output, _ := child.CombinedOutput() // The exit status is ignored, because the output shows whether the test failed.
	require.NotContains(t, string(output), "DATA RACE")
	return string(output)
}

func exploreAdd(t *testing.T, add func(context.Context, *clientv3.Client) error, options ...etcdtest.Options) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) { addTwice(t, etcd, add) }, options...)
}

func TestPassSaysWhatItCovered(t *testing.T) {
	if inChild(t, "PASS", `25 runs passed, 20 with a fault; that is every run with up to 2 deviations, with at most 1 fault`) {
		exploreAdd(t, Add)
	}
}

func TestPassNamesItsLimits(t *testing.T) {
	if inChild(t, "PASS", `3 runs passed.*limits: cut short by Options.Runs, complete up to 0 deviations; in 3, .* after Options.Steps`) {
		// The callers only read, because a write after Options.Steps fails the test.
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			client := etcd.Client()
			readTwice := func() {
				must(client.Get(t.Context(), "/a"))
				must(client.Get(t.Context(), "/b"))
			}
			etcd.Race(readTwice, readTwice)
		}, etcdtest.Options{Runs: 3, Steps: 2})
	}
}

func TestPassNamesOtherGoroutines(t *testing.T) {
	if !inChild(t, "PASS", `in 1, requests during Race had no known caller.*\(Range / at output_test.go:\d+\)`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		work := make(chan string)
		go func() { must(etcd.Client().Get(t.Context(), <-work)) }()
		etcd.Race(func() { work <- "/" + etcd.Get("/job") })
	})
}

func TestLostUpdateReadsAsAStory(t *testing.T) {
	const story = `run 3 failed:
 +1  A  Range /counter  0 keys, revision 1  subjects_test.go:\d+
 +2  B  Range /counter  0 keys, revision 1  subjects_test.go:\d+
 +3  B  Put /counter    revision 2 +subjects_test.go:\d+
 +   B  returns
 +4  A  Put /counter    revision 3 +subjects_test.go:\d+
 +   A  returns
 +again: go test `
	if inChild(t, "FAIL", story) {
		exploreAdd(t, addBlindly)
	}
}

func TestFailedReadReachesItsCaller(t *testing.T) {
	if !inChild(t, "FAIL", `1  A  Range /counter +FAULT: times out`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/counter", "7")
		client := etcd.Client()
		etcd.Race(func() {
			if _, revision, _ := readCounter(t.Context(), client); revision == 0 {
				_, _ = client.Put(t.Context(), "/counter", "0")
			}
		})
		require.Equal(t, "7", etcd.Get("/counter"))
	})
}

func TestRetryAfterLostResponseFails(t *testing.T) {
	if !inChild(t, "FAIL", `2  A  CompareAndPut /counter +FAULT: response lost \(revision 2\)`) {
		return
	}
	exploreAdd(t, func(ctx context.Context, client *clientv3.Client) error {
		if Add(ctx, client) == nil {
			return nil
		}
		return Add(ctx, client)
	})
}

func TestWriteBetweenReadAndWatchIsFound(t *testing.T) {
	if !inChild(t, "FAIL", `caller A has not returned after 1m0s .* at output_test.go:\d+\n +caller B had returned`,
		`3  A  Watch /ready +ok +output_test.go`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		client.Watch(t.Context(), "/other") // This opens the shared watch stream before Race, so that no caller owns the stream.
		etcd.Race(func() {
			if must(client.Get(t.Context(), "/ready")).Count == 0 {
				<-client.Watch(t.Context(), "/ready")
			}
		}, func() { must(client.Put(t.Context(), "/ready", "")) })
	}, etcdtest.Options{NoFaults: true, Timeout: time.Minute})
}

func TestEndlessLoopIsBounded(t *testing.T) {
	if !inChild(t, "FAIL", `caller A has not returned after 100 requests`, `\(75 more steps\)`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		etcd.Race(func() {
			for {
				_, _ = client.Get(context.Background(), "/ready")
			}
		})
	}, etcdtest.Options{Steps: 2})
}

func TestExpiredLockHolderFails(t *testing.T) {
	testutil.Long(t)
	if inChild(t, "FAIL", `A +FAULT: its leases expire`) {
		exploreAdd(t, addUnderLock, etcdtest.Options{ExpireLeases: true})
	}
}

func TestDelayedWriteUndoesALaterOne(t *testing.T) {
	if !inChild(t, "FAIL", `1  A  Put /state +FAULT: times out`, `3  A  Put /state +arrives late: revision 3`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var err error
		etcd.Race(func() {
			client := etcd.Client()
			defer client.Close()
			_, _ = client.Put(t.Context(), "/state", "running")
			_, err = client.Put(t.Context(), "/state", "done")
		})
		require.True(t, err != nil || etcd.Get("/state") == "done")
	}, etcdtest.Options{DelayWrites: true})
}

func TestPanicOfACallerHasAStory(t *testing.T) {
	if inChild(t, "FAIL", `caller A panicked: etcdserver: request timed out`, `A  panics`) {
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Race(func() { must(etcd.Client().Get(t.Context(), "/ready")) })
		})
	}
}

// addUnderMutex returns addBlindly under a mutex. After an error, it calls onError in place of Unlock.
func addUnderMutex(mu *sync.Mutex, onError func(*sync.Mutex)) func(context.Context, *clientv3.Client) error {
	return func(ctx context.Context, client *clientv3.Client) error {
		mu.Lock()
		if err := addBlindly(ctx, client); err != nil {
			onError(mu)
			return err
		}
		mu.Unlock()
		return nil
	}
}

func exploreMutex(t *testing.T, onError func(*sync.Mutex)) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		// This adds an idle goroutine, which must not be mistaken for the holder of the mutex.
		openPlainCache(t.Context(), etcd.Endpoints())
		addTwice(t, etcd, addUnderMutex(new(sync.Mutex), onError))
	})
}

func unlockLater(mu *sync.Mutex) {
	time.Sleep(time.Second)
	mu.Unlock()
}

func TestMutexHeldDuringRequestsPasses(t *testing.T) {
	if inChild(t, "PASS", `14 runs passed, 12 with a fault; limits: in 14, Go chose`) {
		exploreMutex(t, (*sync.Mutex).Unlock)
	}
}

func TestMissingUnlockFails(t *testing.T) {
	if inChild(t, "FAIL", `deadlock.*\n +caller B waits at .*output_test.go:\d+.*\n +caller A had returned after the fault at step 1`) {
		exploreMutex(t, func(*sync.Mutex) {})
	}
}

func TestMutexThatStopsTheClockIsNotTested(t *testing.T) {
	const advice = `not tested: .*stormwatch test.*\n.*a mutex stops virtual time`
	if inChild(t, "FAIL", `--- SKIP: \w+/refused@1`, advice, `8 runs passed.*limits: 6 more skipped`) {
		exploreMutex(t, unlockLater)
	}
}

func TestMutexOfAnEarlierRunAccusesNoCaller(t *testing.T) {
	if inChild(t, "FAIL", `an earlier run may have left it locked`, `every run with a fault was skipped`) {
		exploreAdd(t, addUnderMutex(new(sync.Mutex), unlockLater), etcdtest.Options{Runs: 4})
	}
}

func TestStoppedClockFailsTheFirstRun(t *testing.T) {
	if !inChild(t, "FAIL", `not tested: run this command instead: stormwatch test .*\n.*a mutex stops virtual time`) {
		return
	}
	var mu sync.Mutex
	exploreAdd(t, func(context.Context, *clientv3.Client) error {
		mu.Lock()
		unlockLater(&mu)
		return nil
	})
}

// exploreErratic explores a caller that does not repeat its behaviour. In the first run it makes a request, and in all other runs it calls
// later instead.
func exploreErratic(t *testing.T, later func(*testing.T)) {
	first := true
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Race(func() {
			if !first {
				later(t)
				return
			}
			first = false
			must(etcd.Client().Get(t.Context(), "/ready"))
		})
	})
}

func TestRunThatLeavesItsPlanIsSkipped(t *testing.T) {
	if inChild(t, "FAIL", `left its plan before refused@1`, `every run with a fault was skipped`) {
		exploreErratic(t, func(*testing.T) {})
	}
}

func TestAssertionCountsOutsideThePlan(t *testing.T) {
	if inChild(t, "FAIL", `run 2 failed`, `may not repeat it`) {
		exploreErratic(t, (*testing.T).FailNow)
	}
}

func TestFailurePrintsTheTimeline(t *testing.T) {
	if !inChild(t, "FAIL", `timeline:`, `leads \(term 3\)`, `HangDisk\(alpha/m\d\)`, `watch.* /limit`) {
		return
	}
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		events := etcd.Client(etcd.Leader()).Watch(t.Context(), "/limit")
		etcd.Inject(fault.HangDisk(etcd.Leader()))
		etcd.Put("/limit", "18")
		<-events
	}, etcdtest.Options{Timeout: time.Second})
}

func TestMisuseFailsWithAdvice(t *testing.T) {
	nothing := func(*testing.T, *etcdtest.Cluster) {}
	in := func(body func(*etcdtest.Cluster)) func(*testing.T) {
		return func(t *testing.T) { etcdtest.Run(t, func(_ *testing.T, etcd *etcdtest.Cluster) { body(etcd) }) }
	}
	for advice, test := range map[string]func(*testing.T){
		"remove t.Parallel": func(t *testing.T) {
			t.Parallel()
			etcdtest.Explore(t, nothing)
		},
		"move Start to a test of its own": func(t *testing.T) {
			etcdtest.Start(t, etcdtest.Options{Members: 1})
			etcdtest.Run(t, nothing)
		},
		"no caller made a request":          func(t *testing.T) { etcdtest.Explore(t, nothing) },
		"want 1, 3 or 5":                    func(t *testing.T) { etcdtest.Run(t, nothing, etcdtest.Options{Members: 2}) },
		"use Start for version":             func(t *testing.T) { etcdtest.Run(t, nothing, etcdtest.Options{Version: "3.5.21"}) },
		"Options.Members: cluster alpha":    func(t *testing.T) { etcdtest.Chaos(t, nothing, etcdtest.Options{Members: 4}) },
		"Options.Runs is negative":          func(t *testing.T) { etcdtest.Explore(t, nothing, etcdtest.Options{Runs: -1}) },
		"use zero for the default":          func(t *testing.T) { etcdtest.Explore(t, nothing, etcdtest.Options{Steps: -1}) },
		"Race needs Explore":                in(func(etcd *etcdtest.Cluster) { etcd.Race(func() {}) }),
		"no member of alpha serves a watch": in(func(etcd *etcdtest.Cluster) { etcd.Watched() }),
		"there is no client 2":              in(func(etcd *etcdtest.Cluster) { etcd.Inject(fault.BlackholeManager(etcd.Cluster(), 2)) }),
		"want a number from 1 to":           in(func(etcd *etcdtest.Cluster) { etcd.Instance(0) }),
		"there is no client 2 of beta": in(func(etcd *etcdtest.Cluster) {
			beta := etcd.Instance(2).StartAnother("beta").Instance(3)
			etcd.Inject(fault.RefuseRequest(beta.Cluster(), 2, "Put"))
		}),
		"only a trial":      in(func(etcd *etcdtest.Cluster) { etcd.Inject(fault.RefuseConnections(etcd.Cluster(), 1)) }),
		"names must differ": in(func(etcd *etcdtest.Cluster) { etcd.StartAnother("alpha") }),
	} {
		t.Run(advice, func(t *testing.T) {
			if inChild(t, "FAIL", advice) {
				test(t)
			}
		})
	}
}
