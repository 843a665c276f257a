package etcdtest_test

import (
	"context"
	"fmt"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// reader returns a function for Race that reads the given keys in order and ignores errors.
func reader(client *clientv3.Client, keys ...string) func() {
	return func() {
		for _, key := range keys {
			_, _ = client.Get(context.Background(), key)
		}
	}
}

func TestExploreFailsOnWhatWasNotTested(t *testing.T) {
	keys := []string{"/a", "/b"}
	for _, c := range []struct {
		name, want string
		body       func(*testing.T, *etcdtest.Cluster)
	}{
		{
			"with Strict, fails if a request comes after Race has returned", `after Race.*\(Range /late at coverage_test.go:\d+\)`,
			func(_ *testing.T, etcd *etcdtest.Cluster) {
				time.AfterFunc(time.Second, reader(etcd.Client(), "/late"))
				etcd.Race(reader(etcd.Client(), "/a"))
				time.Sleep(2 * time.Second)
			},
		},
		{
			"with Strict, fails if a watch during Race belongs to no caller", `no known caller.*\(Watch /w at coverage_test.go:\d+\)`,
			func(t *testing.T, etcd *etcdtest.Cluster) {
				time.AfterFunc(time.Second, func() { etcd.Client().Watch(t.Context(), "/w") })
				etcd.Race(reader(etcd.Client(), "/a"), func() { time.Sleep(2 * time.Second) })
			},
		},
		{
			"with Strict, fails if a caller reads its keys in another order in later runs",
			`another order.*\(Range /b at coverage_test.go:\d+\)`,
			func(_ *testing.T, etcd *etcdtest.Cluster) {
				etcd.Race(reader(etcd.Client(), keys...))
				keys = []string{"/b", "/a"}
			},
		},
		{
			"fails if the test skips a run", `1 more skipped: a skipped run is not tested; the first was refused@1`,
			func(t *testing.T, etcd *etcdtest.Cluster) {
				etcd.Race(func() { _, _ = etcd.Client().Put(t.Context(), "/a", "1") })
				if etcd.Get("/a") == "" {
					t.SkipNow()
				}
			},
		},
		{
			"fails if LoseLease finds no lease to revoke", `LoseLease tested nothing`,
			func(_ *testing.T, etcd *etcdtest.Cluster) {
				etcd.Inject(fault.LoseLease(etcd.Cluster()))
				etcd.Race(reader(etcd.Client(), "/a"))
			},
		},
		{
			"fails if RefuseRequest matches no request", `RefuseRequest tested nothing`,
			func(_ *testing.T, etcd *etcdtest.Cluster) {
				etcd.Inject(fault.RefuseRequest(etcd.Cluster(), 1, "Put"))
				etcd.Race(reader(etcd.Client(), "/a"))
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if inChild(t, "FAIL", `etcdtest: .*`+c.want) {
				etcdtest.Explore(t, c.body, etcdtest.Options{Strict: strings.HasPrefix(c.name, "with Strict")})
			}
		})
	}
}

func TestReadWithoutACallerOnlyLimitsAPass(t *testing.T) {
	if !inChild(t, "PASS", `requests during Race had no known caller`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		go func() {
			for range client.Watch(t.Context(), "/a") {
				_, _ = client.Get(t.Context(), "/a")
			}
		}()
		write := func() { _, _ = client.Put(t.Context(), "/a", "1") }
		etcd.Race(write, write)
	}, etcdtest.Options{Runs: 5})
}

// startAdder starts a worker that increments the counter, and returns a function that waits for one such increment. That function sends a
// read of its own first, so that its caller has a step.
func startAdder(t *testing.T, client *clientv3.Client) (add func()) {
	begin, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		<-begin
		_ = addBlindly(t.Context(), client)
	}()
	return func() {
		reader(client, "/enabled")()
		close(begin)
		<-done
	}
}

func TestUnorderedWriteFailsByDefault(t *testing.T) {
	const ofWorker = `a write came from no running caller.*\(Put /counter at \w+_test.go:\d+\): start its goroutine in a caller`
	for _, c := range []struct {
		name, want string
		body       func(*testing.T, *etcdtest.Cluster)
	}{
		{"fails for workers that were started before Race", ofWorker, func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Race(startAdder(t, etcd.Client()), startAdder(t, etcd.Client()))
		}},
		{"fails for a worker that writes after Race", ofWorker, func(t *testing.T, etcd *etcdtest.Cluster) {
			var add func()
			etcd.Race(func() { add = startAdder(t, etcd.Client()) }, reader(etcd.Client(), "/a"))
			add()
		}},
		{
			"fails for writes after the last explored step", `a write came after Options.Steps.*\(Put /counter .*: raise Options.Steps`,
			func(t *testing.T, etcd *etcdtest.Cluster) {
				client := etcd.Client()
				add := func() {
					reader(client, "/a", "/b")()
					_ = addBlindly(t.Context(), client)
				}
				etcd.Race(add, add)
			},
		},
		{"finds the lost update once the callers start the workers", `an update was lost`, func(t *testing.T, etcd *etcdtest.Cluster) {
			client := etcd.Client()
			add := func() {
				worker := make(chan error)
				go func() { worker <- addBlindly(t.Context(), client) }()
				<-worker
			}
			etcd.Race(add, add)
			require.Equal(t, "2", etcd.Get("/counter"), "an update was lost")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if inChild(t, "FAIL", c.want) {
				etcdtest.Explore(t, c.body, etcdtest.Options{NoFaults: true, Steps: 3})
			}
		})
	}
}

func TestWritesThatNeedNoOrderPass(t *testing.T) {
	for name, body := range map[string]func(*testing.T, *etcdtest.Cluster){
		"accepts the renewals of sessions, and their end": func(t *testing.T, etcd *etcdtest.Cluster) {
			client := etcd.Client()
			early := must(concurrency.NewSession(client, concurrency.WithTTL(3)))
			defer early.Close()
			etcd.Race(func() {
				must(concurrency.NewSession(client, concurrency.WithTTL(3)))
				time.Sleep(5 * time.Second)
			})
			time.Sleep(5 * time.Second)
		},
		"accepts the body's own writes before and after Race": func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Put("/a", "1")
			etcd.Race(reader(etcd.Client(), "/a"))
			etcd.Delete("/a")
			require.NoError(t, addBlindly(t.Context(), etcd.Client()))
		},
		"accepts a worker's write during the cleanup": func(t *testing.T, etcd *etcdtest.Cluster) {
			client := etcd.Client()
			stop, stopped := make(chan struct{}), make(chan error)
			go func() {
				<-stop
				stopped <- addBlindly(context.Background(), client)
			}()
			t.Cleanup(func() {
				close(stop)
				require.NoError(t, <-stopped)
			})
			etcd.Race(reader(client, "/a"))
		},
		"accepts a write after the last explored step if no other caller waits": func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Race(func() {
				reader(etcd.Client(), "/a", "/b", "/c")()
				etcd.Put("/a", "1")
			})
		},
	} {
		t.Run(name, func(t *testing.T) { etcdtest.Explore(t, body, etcdtest.Options{NoFaults: true, Steps: 3}) })
	}
}

func TestPassNamesTheOptionThatHitNothing(t *testing.T) {
	if !inChild(t, "PASS", `limits: Options.ExpireLeases found no lease of a caller\n`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		must(etcd.Client().Grant(t.Context(), 5))
		etcd.Race(reader(etcd.Client(), "/a"))
	}, etcdtest.Options{Strict: true, ExpireLeases: true, KillCallers: true})
}

func TestRunNamesOnlyTheFaultThatMissed(t *testing.T) {
	if !inChild(t, "FAIL", `Missed\n.*etcdtest: FailRequest\(alpha/m1, Txn\) tested nothing.*\n.*timeline`) {
		return
	}
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		must(etcd.Client().Grant(t.Context(), 60))
		etcd.Inject(fault.LoseLease(etcd.Cluster()))
		etcd.Inject(fault.FailRequest(etcd.Leader(), "Txn"))
		etcd.Inject(fault.FailRequest(etcd.Leader(), "Put"))
		require.Error(t, addBlindly(t.Context(), etcd.Client()))
	}, etcdtest.Options{Members: 1})
}

func TestRunAcceptsDefragmentOfIdleMember(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		watch := etcd.Client().Watch(t.Context(), "/a")
		etcd.Inject(fault.Defragment(etcd.Leader(), time.Second))

		etcd.Put("/a", "1")
		require.Len(t, (<-watch).Events, 1)
	}, etcdtest.Options{Members: 1})
}

func TestExploreAcceptsBoundsRenewalsAndAssertions(t *testing.T) {
	if !inChild(t, "PASS", `limits: cut short by Options.Runs, complete up to 0 deviations\n`) {
		return
	}
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		must(client.KeepAlive(t.Context(), must(client.Grant(t.Context(), 2)).ID))
		addTwice(t, etcd, addUnderLock)
		require.Eventually(t, func() bool { return etcd.Get("/none") == "" }, time.Minute, time.Second)
		client.Watch(t.Context(), "/none")
		time.Sleep(2 * time.Second)
	}, etcdtest.Options{Strict: true, Runs: 6})
}

func TestExploreAcceptsAFaultThatHitsInSomeRuns(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Inject(fault.RefuseRequest(etcd.Cluster(), 1, "Put"))
		etcd.Race(func() { require.Error(t, addBlindly(t.Context(), etcd.Client())) })
	})
}

func TestPassNamesNewKeysAndHandovers(t *testing.T) {
	if !inChild(t, "PASS", `outside etcd.*\(Range /second at coverage_test`, `keys differed.*\(Range /\d at coverage_test`) {
		return
	}
	runs := 0
	etcdtest.Explore(t, func(_ *testing.T, etcd *etcdtest.Cluster) {
		runs++
		client := etcd.Client()
		done := make(chan struct{})
		etcd.Race(func() {
			reader(client, fmt.Sprint("/", runs))()
			close(done)
		}, func() {
			<-done
			reader(client, "/second")()
		})
	}, etcdtest.Options{Strict: true})
}

func TestWrongEndpointFails(t *testing.T) {
	if inChild(t, "FAIL", `no caller reached etcd \(Range /a at coverage_test.go:\d+\)`) {
		etcdtest.Explore(t, func(_ *testing.T, etcd *etcdtest.Cluster) {
			client := must(clientv3.New(clientv3.Config{Endpoints: []string{"etcd.invalid:2379"}, Logger: zap.NewNop()}))
			etcd.Race(reader(client, "/a"), func() { etcd.Put("/a", "1") })
		})
	}
}

func TestCallerWithoutItsLabelIsExplained(t *testing.T) {
	if inChild(t, "FAIL", `nothing was explored: .*\(Range /a at coverage_test.go:\d+\).*pprof.Do`) {
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Race(func() { pprof.Do(t.Context(), pprof.Labels("job", "read"), func(context.Context) { etcd.Get("/a") }) })
		})
	}
}

func TestFailureOfTheOuterTestHasAStory(t *testing.T) {
	for name, fail := range map[string]func(*testing.T){
		"Fail on the outer t prints the steps of the run":    (*testing.T).Fail,
		"FailNow on the outer t prints the steps of the run": (*testing.T).FailNow,
	} {
		t.Run(name, func(outer *testing.T) {
			if !inChild(outer, "FAIL", `run 2 failed:\n +1  A  Range /a +FAULT`) {
				return
			}
			etcdtest.Explore(outer, func(_ *testing.T, etcd *etcdtest.Cluster) {
				etcd.Race(reader(etcd.Client(), "/a"))
				if etcd.Faulted() {
					fail(outer)
				}
			})
		})
	}
}

func TestSelectedRunHidesNoOther(t *testing.T) {
	const test = "TestLostUpdateReadsAsAStory"
	t.Setenv("STORMWATCH_TEST", "stormwatch test")
	for _, pattern := range []string{test + "/in-order", "(None|" + test + ")/B@99", test + "|None/B@2", "None/B@2|" + test + "/B@1"} {
		require.Regexp(t, `(?s)run 3 failed.*again: stormwatch test .* -run '\^`+test+`\$/\^B@2\$'`, runChild(t, pattern), pattern)
	}
}

// awaitSlowCheck calls Await with a check that blocks for longer than the limit, and then passes.
func awaitSlowCheck(_ *testing.T, etcd *etcdtest.Cluster) {
	etcd.Await(10*time.Millisecond, func() error {
		time.Sleep(20 * time.Millisecond)
		return nil
	})
}

func TestBlockedAwaitFails(t *testing.T) {
	if inChild(t, "FAIL", `coverage_test.go:\d+: etcdtest: the condition of Await blocked for 20ms, longer than its limit of 10ms`) {
		etcdtest.Run(t, awaitSlowCheck, etcdtest.Options{Members: 1})
	}
}

func TestBlockedAwaitIsLoggedInRealTime(t *testing.T) {
	if inChild(t, "PASS", `the condition of Await blocked for`) {
		awaitSlowCheck(t, etcdtest.Start(t, etcdtest.Options{Members: 1}))
	}
}

func TestEventuallyAcceptsSuccessAtLastPoll(t *testing.T) {
	etcdtest.Run(t, func(_ *testing.T, etcd *etcdtest.Cluster) {
		deadline := time.Now().Add(time.Second)
		etcd.Eventually(time.Second, func() bool {
			isLastPoll := !time.Now().Before(deadline)
			time.Sleep(300 * time.Millisecond)
			return isLastPoll
		})
	}, etcdtest.Options{Members: 1})
}
