package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
)

// only returns options that allow the given number of runs, each with at most one fault of the given kind.
func only(kind string, runs int) etcdtest.Options {
	others := slices.DeleteFunc(chaos.KindNames(), func(name string) bool { return name == kind })
	return etcdtest.Options{With: kind, Without: strings.Join(others, " "), Faults: 1, Runs: runs}
}

// heartbeat reads a key every second in the background. The returned check fails if no read has succeeded in the last 3 s.
func heartbeat(t *testing.T, etcd *etcdtest.Cluster) (check func() error) {
	client := etcd.Client()
	var last atomic.Value
	last.Store(time.Now())
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(time.Second) {
			if _, err := client.Get(t.Context(), "/k"); err == nil {
				last.Store(time.Now())
			}
		}
	}()
	return func() error {
		if time.Since(last.Load().(time.Time)) > 3*time.Second {
			return errors.New("no heartbeat")
		}
		return nil
	}
}

func TestWhichFaultsExcuseACheck(t *testing.T) {
	type assertion = func(*etcdtest.Cluster, time.Duration, func() error) func()
	always := (*etcdtest.Cluster).Always
	recovers := func(etcd *etcdtest.Cluster, d time.Duration, check func() error) func() {
		return etcd.Recovers(d, check)
	}
	other := func(etcd *etcdtest.Cluster, d time.Duration, check func() error) func() {
		return etcd.Instance(2).Recovers(d, check)
	}
	rival := func(etcd *etcdtest.Cluster, d time.Duration, check func() error) func() {
		return etcd.Recovers(d, check, etcd.Instance(2))
	}

	for name, c := range map[string]struct {
		fault   string
		assert  assertion
		excused bool
	}{
		"Always fails during an outage":                                 {"outage", always, false},
		"Recovers passes during an outage":                              {"outage", recovers, true},
		"Recovers passes while its own instance is cut off":             {"cut-off", recovers, true},
		"Recovers fails on a half-open connection":                      {"half-open", recovers, false},
		"Recovers of instance 2 fails while only instance 1 is cut off": {"cut-off", other, false},
		"Recovers fails during a cut-off if a rival could take over":    {"cut-off", rival, false},
		"Recovers with a rival passes during an outage of both":         {"outage", rival, true},
	} {
		t.Run(name, func(t *testing.T) {
			limit := 5 * time.Second
			if !c.excused {
				limit = 5 * time.Minute // No fault lasts for 5 minutes, unless the fault stays active for as long as the check fails.
			}
			if !c.excused && !isChild() {
				require.Regexp(t, `assertions_test.go:\d+: etcdtest: the check of \w+ failed for longer than 5m0s: no heartbeat`,
					runChild(t, t.Name()))
				return
			}
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				c.assert(etcd, limit, heartbeat(t, etcd))
				etcd.Settle()
			}, only(c.fault, 2))
		})
	}
}

// failingFor returns a check that fails for some time from now.
func failingFor(d time.Duration) func() error {
	began := time.Now()
	return func() error {
		if time.Since(began) < d {
			return fmt.Errorf("wrong for %v", d)
		}
		return nil
	}
}

func TestAssertionsKeepTheirLimitsInRun(t *testing.T) {
	if !isChild() {
		output := runChild(t, t.Name())
		require.Regexp(t, `Always failed for longer than 1s: wrong for 1.01s`, output)
		require.Regexp(t, `Always failed for longer than 0s: wrong for 1ms`, output)
		require.Regexp(t, `Await did not hold within 5s: wrong for 6s`, output)
		require.Equal(t, 2, strings.Count(output, "failed for longer"))
		return
	}
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Always(time.Second, failingFor(time.Second))
		etcd.Always(time.Second, failingFor(1010*time.Millisecond))
		etcd.Always(0, failingFor(time.Millisecond))
		stop := etcd.Recovers(3*time.Second, failingFor(time.Hour))
		etcd.Await(2*time.Second, failingFor(2*time.Second))
		stop()
		etcd.Await(5*time.Second, failingFor(6*time.Second))
	}, etcdtest.Options{Members: 1})
}

func TestCheckThatFailsAtTheEndIsNamed(t *testing.T) {
	if !inChild(t, "PASS", `in 1, a check was failing when it ended.*Always at assertions_test.go:\d+: wrong for 1h`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		readOnce(t, etcd)
		etcd.Always(time.Minute, failingFor(time.Hour))
	}, etcdtest.Options{NoFaults: true})
}

// blocksAfter returns a check that passes for some time from now, and then never returns.
func blocksAfter(d time.Duration) func() error {
	began := time.Now()
	return func() error {
		if time.Since(began) >= d {
			select {}
		}
		return nil
	}
}

func TestEndOfAlways(t *testing.T) {
	const blocked = `assertions_test.go:\d+: etcdtest: the check of Always has not returned for `
	// breaksLate starts a check that passes until this function returns.
	breaksLate := func(etcd *etcdtest.Cluster, grace time.Duration, then func() error) (stop func()) {
		var isLate atomic.Bool
		defer isLate.Store(true)
		defer time.Sleep(time.Second)
		return etcd.Always(grace, func() error {
			if isLate.Load() {
				return then()
			}
			return nil
		})
	}
	fails := func() error { return errors.New("too late") }

	for name, c := range map[string]struct {
		body           func(*etcdtest.Cluster)
		result, output string
	}{
		"an error at stop fails without a grace": {
			func(etcd *etcdtest.Cluster) { breaksLate(etcd, 0, fails)() }, "FAIL", `Always failed when it was stopped: too late`,
		},
		"an error at stop is within a grace": {
			func(etcd *etcdtest.Cluster) { breaksLate(etcd, time.Second, fails)() }, "PASS", `within its limit so far`,
		},
		"an error after the body is only mentioned": {
			func(etcd *etcdtest.Cluster) { breaksLate(etcd, 0, fails) }, "PASS", `too late`,
		},
		"a call that blocks after the body is only mentioned": {
			func(etcd *etcdtest.Cluster) { breaksLate(etcd, 0, blocksAfter(0)) }, "PASS", `it blocks`,
		},
		"a check that only a deferred call releases fails": {
			func(etcd *etcdtest.Cluster) {
				closed := make(chan struct{})
				defer close(closed)
				etcd.Always(0, func() error { <-closed; return nil })
				time.Sleep(time.Minute)
			}, "FAIL", blocked + `1m0s`,
		},
		"a later call that only a deferred call releases fails": {
			func(etcd *etcdtest.Cluster) {
				closed := make(chan struct{})
				defer close(closed)
				breaksLate(etcd, time.Second, func() error { <-closed; return nil })
				time.Sleep(time.Minute)
			}, "FAIL", blocked + `1m0s`,
		},
		"a slow first call within the grace passes": {
			func(etcd *etcdtest.Cluster) {
				slowOnce := sync.OnceFunc(func() { time.Sleep(6 * time.Second) })
				stop := etcd.Always(time.Minute, func() error { slowOnce(); return nil })
				time.Sleep(6*time.Second + time.Millisecond)
				stop()
			}, "PASS", ``,
		},
		"a check that has never returned fails within its grace": {
			func(etcd *etcdtest.Cluster) { etcd.Always(time.Hour, blocksAfter(0)) }, "FAIL", blocked + `5s`,
		},
		"a later call that outlasts the grace fails": {
			func(etcd *etcdtest.Cluster) {
				etcd.Always(30*time.Second, blocksAfter(time.Second))
				time.Sleep(time.Minute)
			}, "FAIL", blocked + `1m4s`,
		},
		"a later call that blocks within the grace is only mentioned": {
			func(etcd *etcdtest.Cluster) {
				etcd.Always(time.Hour, blocksAfter(time.Second))
				time.Sleep(time.Minute)
			}, "PASS", `it blocks`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if inChild(t, c.result, c.output) {
				etcdtest.Run(t, func(_ *testing.T, etcd *etcdtest.Cluster) { c.body(etcd) }, etcdtest.Options{Members: 1})
			}
		})
	}
}

func TestAwaitOutlastsAnOutageInItsCheck(t *testing.T) {
	passesChaos(t, etcdtest.Options{Runs: 10}, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		etcd.Await(time.Second, func() error {
			_, err := client.Get(t.Context(), "/k")
			return err
		})
	})
}

func TestRequestsCountsOnlyThoseOfTheCode(t *testing.T) {
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Put("/k", "v")
		must(etcd.DirectClient().Get(t.Context(), "/k"))
		require.Zero(t, etcd.Requests())

		client := ownClient(etcd.Instance(2))
		defer client.Close()
		client.Watch(t.Context(), "/k")
		must(client.KeepAliveOnce(t.Context(), must(client.Grant(t.Context(), 10)).ID))
		require.Equal(t, 3, etcd.Requests())
	}, etcdtest.Options{NoFaults: true})
}

func TestOnlyALoopWithoutPauseOrChangeIsAFlood(t *testing.T) {
	read := func(client *clientv3.Client, key int) { _, _ = client.Get(context.Background(), fmt.Sprint("/", key)) }
	for name, step := range map[string]func(*clientv3.Client, int){
		"repeating one read without a pause is a flood": func(client *clientv3.Client, _ int) { read(client, 0) },
		"reading a different key each time is no flood": read,
		"concurrent reads of one key are no flood":      func(client *clientv3.Client, _ int) { go read(client, 0) },
		"repeating a write that succeeds is no flood": func(client *clientv3.Client, _ int) {
			must(client.Put(context.Background(), "/k", ""))
		},
		"repeating one read with pauses of 5 ms is no flood": func(client *clientv3.Client, _ int) {
			read(client, 0)
			time.Sleep(5 * time.Millisecond)
		},
	} {
		t.Run(name, func(t *testing.T) {
			isFlood := strings.HasSuffix(name, "is a flood")
			if isFlood && !inChild(t, "FAIL", `etcdtest: in 1, a request flooded etcd.*Range /0 at assertions_test.go:\d+`) {
				return
			}
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				client := etcd.Client()
				for i := range 300 * len(readKeys(t, etcd, 1)) {
					step(client, i)
				}
				time.Sleep(time.Second)
			}, only("refused", 2))
		})
	}
}

func TestFloodWithoutFaultsHidesNoOtherFlood(t *testing.T) {
	for name, floodsAfterFault := range map[string]bool{"only the test floods": false, "a fault causes another flood": true} {
		t.Run(name, func(t *testing.T) {
			if floodsAfterFault && !inChild(t, "FAIL", `a request flooded etcd.*Range /retried at assertions_test.go:\d+`) {
				return
			}
			runs := 0
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				client := etcd.Client()
				hasFailed := len(readKeys(t, etcd, 1)) > 0
				repeat := func(key string) {
					for range 300 {
						_, _ = client.Get(t.Context(), key)
					}
				}
				runs++
				repeat(fmt.Sprint("/ready/", runs))
				if hasFailed && floodsAfterFault {
					repeat("/retried")
				}
				time.Sleep(time.Second)
			}, only("refused", 2))
		})
	}
}

func TestWatchesThatNoLeaderEndsAreAFlood(t *testing.T) {
	if !inChild(t, "FAIL", `a request flooded etcd.*Watch /k at assertions_test.go`) {
		return
	}
	options := only("no-quorum", 2)
	options.Members = 3
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(t.Context()), 10*time.Second)
		defer cancel()
		for client := etcd.Client(); ctx.Err() == nil && etcd.Requests() < 500; {
			drain(client.Watch(ctx, "/k"))
		}
	}, options)
}

func TestSettleWaitsForAFailingCheck(t *testing.T) {
	if !inChild(t, "FAIL", `Recovers failed for longer than 5m0s`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		_, err := etcd.Client().Get(t.Context(), "/k")
		etcd.Recovers(5*time.Minute, func() error { return err })
		etcd.Settle()
	}, only("refused", 2))
}
