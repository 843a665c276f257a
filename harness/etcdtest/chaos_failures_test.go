package etcdtest_test

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestChaosShowsEachGroupAndWhatAcceptsIt(t *testing.T) {
	const variable = "STORMWATCH_TEST_WITHOUT"
	if isChild() {
		etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			began := time.Now()
			require.Empty(t, readKeys(t, etcd, 1))
			require.Less(t, time.Since(began), time.Second)
		}, etcdtest.Options{Without: os.Getenv(variable)})
		return
	}

	output := runChild(t, t.Name())
	require.Regexp(t, `(?s)3 groups of runs failed.*1\. refused@Range.*2\. stalled-request@Range.*3\. outage@Range`, output)
	require.Equal(t, 3, strings.Count(output, "again: "))
	require.Regexp(t, `(?s)stopped by -failfast.*1 group of runs failed`, runChild(t, t.Name(), "-test.failfast"))

	t.Setenv(variable, printedWithout(t, output))
	require.Regexp(t, `(?s)by Options.Without: 1 with refused@Range:chaos_output_test.go, .*\nPASS`, runChild(t, t.Name()))

	t.Setenv(variable, "refused@Range:other.go refused@Put")
	extended := runChild(t, t.Name())
	require.Regexp(t, `(?s)0 with refused@Range:other.go, 0 with refused@Put.*3 groups`, extended)
	require.Equal(t, "refused@Range:other.go refused@Put "+printedWithout(t, output), printedWithout(t, extended))
}

// printedWithout returns the value for Options.Without that the output of a failed test suggests. There must be exactly one suggestion.
func printedWithout(t *testing.T, output string) string {
	t.Helper()
	lines := regexp.MustCompile(`Without: "(.*)"`).FindAllStringSubmatch(output, -1)
	require.Len(t, lines, 1, output)
	return lines[0][1]
}

func TestChaosStopsAfterEightGroups(t *testing.T) {
	if !inChild(t, "FAIL", `stopped after 8 groups`, `8 groups of runs failed`) {
		return
	}
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		_, _ = client.Get(t.Context(), "/a")
		_, _ = client.Put(t.Context(), "/a", "")
		_, _ = client.Delete(t.Context(), "/a")
		_, _ = client.Grant(t.Context(), 10)
		require.False(t, etcd.Faulted())
	})
}

func TestChaosStopsWhenTheOuterTestFails(t *testing.T) {
	if !inChild(t, "FAIL", `stopped after refused@\S+, since it has failed the outer t`) {
		return
	}
	etcdtest.Chaos(t, func(own *testing.T, etcd *etcdtest.Cluster) {
		if len(readKeys(own, etcd, 1)) > 0 {
			t.Fail()
		}
	})
}

func TestBadEntryIsExplained(t *testing.T) {
	for name, c := range map[string]struct{ entry, advice string }{
		"a misspelled kind of fault gets the nearest kind":           {"hung-leeder", "hung-leader"},
		"a misspelled method gets the nearest method":                {"refused@Rnage", "Range"},
		"a file with a line number gets the advice to drop the line": {"refused@Range:cache.go:12", "without a folder or a line"},
	} {
		t.Run(name, func(t *testing.T) {
			if inChild(t, "FAIL", `Options.Without has "\S+": .*`+c.advice) {
				etcdtest.Chaos(t, readOnce, etcdtest.Options{Without: c.entry})
			}
		})
	}
}

func TestSearchFailsBeforeItsDeadline(t *testing.T) {
	testutil.Long(t)
	for _, isolate := range []bool{false, true} {
		t.Run(fmt.Sprint("isolate=", isolate), func(t *testing.T) {
			if isChild() {
				etcdtest.Chaos(t, cacheBody(flawless), etcdtest.Options{Members: 5, Isolate: isolate, Without: "hung-leader"})
				return
			}
			output := runChild(t, t.Name(), "-test.timeout=3s")
			require.Regexp(t, `(?s) passed, \d+ with a fault; limits: stopped by -timeout.*raise -timeout`, output)
			require.NotContains(t, output, "failed")
		})
	}
}

func TestEnvironmentRaisesRuns(t *testing.T) {
	t.Setenv("STORMWATCH_RUNS", "4")
	if inChild(t, "PASS", "4 runs passed") {
		etcdtest.Chaos(t, readOnce, etcdtest.Options{Runs: 2})
	}
}

func TestStoryOfAHangNamesTheUsersLines(t *testing.T) {
	put := func(t *testing.T, etcd *etcdtest.Cluster) {
		t.Helper()
		etcd.Put("/other", "v")
	}
	_, _, here, _ := runtime.Caller(0)
	body := func(t *testing.T, etcd *etcdtest.Cluster) {
		events := ownClient(etcd).Watch(t.Context(), "/k")
		put(t, etcd)
		go stayRegistered(t.Context(), etcd.Client(), flawless)
		drain(events)
	}
	if isChild() {
		etcdtest.Chaos(t, body, etcdtest.Options{Timeout: time.Second})
		return
	}

	output := runChild(t, t.Name())
	require.Regexp(t, fmt.Sprint(`Watch /k +created, revision 1 +chaos_failures_test.go:`, here+2), output)
	require.Regexp(t, fmt.Sprint(`Put /other +chaos_failures_test.go:`, here+3), output)
	require.Regexp(t, fmt.Sprint(`the test waits at chaos_failures_test.go:`, here+5, ` > `), output)
	require.Regexp(t, `LeaseKeepAlive +TTL 10s \(the last of \d\d\)`, output)
}
