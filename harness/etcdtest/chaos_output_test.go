package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
	"github.com/stormwatch/stormwatch/internal/gobuild"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// The tests in this file check what a user of Chaos sees, in a child process.

func retryAfterDeadline(t *testing.T, etcd *etcdtest.Cluster) {
	client := etcd.Client()
	for err, i := context.DeadlineExceeded, 0; errors.Is(err, context.DeadlineExceeded); i++ {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_, err = client.Put(ctx, fmt.Sprint("/queue/", i), "order")
		cancel()
	}
	require.LessOrEqual(t, len(etcd.List("/queue/")), 1)
}

func trustLaggingCache(t *testing.T, etcd *etcdtest.Cluster) {
	events := etcd.Client().Watch(t.Context(), "/k")
	etcd.Put("/k", "v")
	time.Sleep(100 * time.Millisecond)
	require.Len(t, events, 1)
}

func ignoreErrorAfterSetup(t *testing.T, etcd *etcdtest.Cluster) {
	client := etcd.Client()
	put := func(key string) { _, _ = client.Put(t.Context(), key, "v") }
	for i := range 50 {
		put(fmt.Sprint("/setup/", i))
	}
	put("/done")
	require.Equal(t, "v", etcd.Get("/done"))
}

func trustTimeout(t *testing.T, etcd *etcdtest.Cluster) {
	_, _ = etcd.Client().Put(t.Context(), "/k", "v")
	before := etcd.Get("/k")
	time.Sleep(time.Second)
	require.Equal(t, before, etcd.Get("/k"))
}

func spinOnCompactedWatch(t *testing.T, etcd *etcdtest.Cluster) {
	client := etcd.Client()
	var seen atomic.Bool
	go func() {
		for t.Context().Err() == nil && !seen.Load() {
			response := <-client.Watch(t.Context(), "/k", clientv3.WithRev(1))
			seen.Store(len(response.Events) > 0)
		}
	}()
	etcd.Put("/k", "v")
	etcd.Eventually(time.Second, seen.Load)
}

func awaitPlainWatch(t *testing.T, etcd *etcdtest.Cluster) {
	view := mirrorKeys(t.Context(), etcd.Client(), flawless)
	etcd.Put("/s/a", "1")
	time.Sleep(10 * time.Second)
	etcd.Put("/s/a", "2")
	etcd.Eventually(5*time.Minute, func() bool { return view()["/s/a"] == "2" })
}

func retrySlowly(t *testing.T, etcd *etcdtest.Cluster) {
	client := etcd.Client()
	go func() {
		if _, err := client.Put(t.Context(), "/k", "v"); err != nil {
			time.Sleep(1200 * time.Millisecond)
			_, _ = client.Put(t.Context(), "/k", "v")
		}
	}()
	etcd.Eventually(time.Second, func() bool { return etcd.Get("/k") == "v" })
}

func trustLease(t *testing.T, etcd *etcdtest.Cluster) {
	client := etcd.Client()
	if lease, err := client.Grant(t.Context(), 3600); err == nil {
		_, err = client.KeepAliveOnce(t.Context(), lease.ID)
		require.False(t, err != nil && etcd.LeaseLost())
	}
}

func TestChaosFindsBugs(t *testing.T) {
	testutil.Long(t)
	never := func(*etcdtest.Cluster) bool { return false }
	for _, c := range []struct {
		name, run string // run is a pattern for the name of the run that must fail
		body      chaosBody
		options   etcdtest.Options
		slow      bool
	}{
		{name: "a cache that misses changes between its read and its watch", run: `late-\S+`, body: cacheBody(watchesFromNow)},
		{name: "a cache that never reopens its watch", run: `compacted@Watch`, body: cacheBody(neverRecovers), slow: true},
		{name: "a cache that keeps deleted keys when it reloads", run: `\S*compacted@\S+`, body: cacheBody(keepsDeletedKeys), slow: true},
		{
			name: "a cache that gives up if its reload fails",
			run:  `\S*compacted@\S+,refused@Range\S+`, body: cacheBody(stopsAtFailedRecovery),
		},
		{
			name: "a cache that reloads only after the first compaction",
			run:  `\S*compacted@\S+,\S*compacted@\S+`, body: cacheBody(recoversOnce), slow: true,
		},
		{
			name: "a plain watch that stays on a hung leader",
			run:  `hung-leader@\S+`, body: cacheBody(flawless), options: etcdtest.Options{Members: 3}, slow: true,
		},
		{
			name: "a plain watch on a hung leader even with a limit of 5 minutes",
			run:  `hung-leader@\S+`, body: awaitPlainWatch, options: etcdtest.Options{Members: 3}, slow: true,
		},
		{name: "a write that is retried after the limit of Eventually", run: `refused@Put\S+`, body: retrySlowly},
		{name: "a registration that never replaces a lost lease", run: `\S+`, body: registryBody(neverRecovers), slow: true},
		{
			name: "a registration that gives up if registering again fails",
			run:  `\S+,\S+`, body: registryBody(stopsAtFailedRecovery), slow: true,
		},
		{name: "a registration that replaces only its first lost lease", run: `\S+,\S+`, body: registryBody(recoversOnce), slow: true},
		{name: "a lock holder that keeps working while it is cut off", run: `\S*cut-off\S+`, body: lockBody(never), slow: true},
		{
			name: "code that assumes that its lease cannot end early",
			run:  `expired@\S+`, body: trustLease, options: etcdtest.Options{ExpireLeases: true},
		},
		{name: "a test that assumes that events arrive within 100 ms", run: `late-event@event`, body: trustLaggingCache},
		{
			name: "an ignored error of the last write after 50 setup writes",
			run:  `refused@Put\S+:key51`, body: ignoreErrorAfterSetup, options: etcdtest.Options{Runs: 30}, slow: true,
		},
		{
			name: "code that assumes that a write is never applied after its timeout",
			run:  `delayed@Put\S+`, body: trustTimeout, options: etcdtest.Options{DelayWrites: true},
		},
		{
			name: "a late write that puts a key back under an old lease",
			run:  `overtaken@Put\S+`, body: registryBody(flawless), options: etcdtest.Options{DelayWrites: true},
		},
		{
			name: "a watch that assumes that every member knows its new token",
			run:  `late-login@Authenticate\S*`, body: trustNewWatch, options: lateLogins(),
		},
		{name: "a loop that retries a compacted revision without a pause", run: `compacted@Watch`, body: spinOnCompactedWatch, slow: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if isChild() {
				etcdtest.Chaos(t, c.body, c.options)
				return
			}
			if c.slow {
				testutil.Nightly(t)
			}
			output := runChild(t, "^TestChaosFindsBugs$/^"+c.name+"$", "-test.failfast")
			require.Regexp(t, "--- FAIL: "+t.Name()+"/"+c.run+" ", output)
			t.Log(regexp.MustCompile(`run \d+ failed`).FindString(output))
		})
	}
}

func TestStoryShowsOutageAfterRequestsThatEscapedIt(t *testing.T) {
	if !isChild() { // inChild would rerun the failure and require the same timestamps, but gRPC adds random jitter when it reconnects.
		require.Regexp(t, `Range /second +0 keys.*\n.*FAULT: etcd is unreachable`, runChild(t, t.Name()))
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		began := time.Now()
		time.AfterFunc(time.Nanosecond, reader(client, "/second"))
		reader(client, "/first")()
		require.Less(t, time.Since(began), time.Minute)
	})
}

func TestChaosFailureReadsAsAStory(t *testing.T) {
	const story = `failed:
 +0.000s  client 1  Put /queue/0  FAULT: no response before its deadline \(applied at revision 2\)  chaos_output_test.go:\d+
 +2.000s  client 1  Put /queue/0  context deadline exceeded +chaos_output_test.go:\d+
 +2.000s  client 1  Put /queue/1  revision 3 +chaos_output_test.go:\d+
 +2.000s  test      ends
 +again: `
	if inChild(t, "FAIL", story) {
		etcdtest.Chaos(t, retryAfterDeadline)
	}
}

func TestChaosNamesWhatItLeftOut(t *testing.T) {
	const summary = `3 runs passed, 2 with a fault; limits: 9 more with one fault .* by Options.Runs; never tried: late-request, `
	if inChild(t, "PASS", summary) {
		etcdtest.Chaos(t, retryAfterDeadline, etcdtest.Options{Runs: 3})
	}
}

func TestChaosNamesWhatTheTestDidNotCheck(t *testing.T) {
	if !inChild(t, "PASS", `in 1, a write or a new watch came after Settle`, `in 1, the test ended without Settle`, `in 1, LeaseLost was`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		if _, err := client.Grant(t.Context(), 60); err != nil {
			return
		}
		etcd.Inject(fault.LoseLease(etcd.Cluster()))
		require.True(t, etcd.LeaseLost())
		etcd.Settle()
		must(client.Put(t.Context(), "/k", "v"))
	}, etcdtest.Options{Runs: 2})
}

func TestLateRequestHasItsResultWhereItArrives(t *testing.T) {
	if !inChild(t, "FAIL", `0.000s .* FAULT: arrives late  \S+\n +0.300s  client 1  Range /k  0 keys`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		_, err := etcd.Client().Get(t.Context(), "/k")
		require.Equal(t, err != nil, etcd.Faulted())
	})
}

// readKeys reads keys in a loop, and returns those that it could not read.
func readKeys(t *testing.T, etcd *etcdtest.Cluster, keys int) (failed []int) {
	client := etcd.Client()
	for i := range keys {
		if _, err := client.Get(t.Context(), fmt.Sprint("/", i)); err != nil {
			failed = append(failed, i)
		}
	}
	return failed
}

func TestChaosTriesSecondFaultAlone(t *testing.T) {
	testutil.SkipIfShort(t)
	if !isChild() {
		output := runChild(t, "^"+t.Name()+"$")
		require.Regexp(t, `(?s)comes at the end.* 1\. refused@[^,]+:key2 `, output)
		require.Equal(t, 1, strings.Count(output, "again: "))
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) { require.NotContains(t, readKeys(t, etcd, 3), 1) })
}

func TestChaosCompletesSingleFaults(t *testing.T) {
	if inChild(t, "PASS", `limits: \d+ more with several faults left out`) {
		etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) { readKeys(t, etcd, 2) }, etcdtest.Options{Runs: 18})
	}
}

func TestChaosWithoutRequestsFails(t *testing.T) {
	if inChild(t, "FAIL", "no request reached etcd") {
		etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) { etcd.Put("/k", "v") })
	}
}

func TestChaosSkipsRunThatMutexStops(t *testing.T) {
	if gobuild.IsReplayBuild() {
		t.Skip("no mutex stops the clock in this build")
	}
	command := `not tested: run this command instead: stormwatch test (-race )?\S+ -run '\^` + t.Name() + `\$' -count=1\n`
	if !inChild(t, "FAIL", `--- SKIP: \S+/late-request@`, `(?s)`+command+`.*1 more skipped: a skipped run is not tested`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var mu sync.Mutex
		client := etcd.Client()
		read := func() {
			mu.Lock()
			defer mu.Unlock()
			_, _ = client.Get(t.Context(), "/k")
		}
		etcd.Race(read, read)
	}, etcdtest.Options{Runs: 3})
}

func TestUnusedWithDoesNotBlameCode(t *testing.T) {
	if inChild(t, "PASS", `Options.With has added no run for isolated-member`) {
		etcdtest.Chaos(t, readOnce, etcdtest.Options{With: "isolated-member", Members: 1, Runs: 2})
	}
}

func TestChaosNamesBlockingCondition(t *testing.T) {
	if !inChild(t, "FAIL", `a condition of Eventually or Await blocked past its limit, and then held \(chaos_output_test.go:\d+\)`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		etcd.Eventually(time.Second, func() bool {
			time.Sleep(2 * time.Second)
			return must(etcd.Client().Get(t.Context(), "/k")).Count == 0
		})
	}, etcdtest.Options{NoFaults: true})
}

func TestBackgroundPanicNamesItsRun(t *testing.T) {
	testutil.SkipIfShort(t)
	if !isChild() {
		require.Regexp(t, `(?s)panic: .*`+t.Name()+`/refused@Range:chaos_output_test.go`, runChild(t, "^"+t.Name()+"$"))
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		go func() { must(etcd.Client().Get(t.Context(), "/k")) }()
		time.Sleep(time.Second)
	})
}

func TestEventuallyKeepsItsLimitInRun(t *testing.T) {
	if !inChild(t, "FAIL", `did not hold within 2s`) {
		return
	}
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		began := time.Now()
		etcd.Eventually(time.Second, func() bool { return time.Since(began) >= time.Second })
		etcd.Eventually(2*time.Second, func() bool { return time.Since(began) > 3*time.Second })
	}, etcdtest.Options{Members: 1})
}
