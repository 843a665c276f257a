package etcdtest_test

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bench"
	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

func ExampleRun() {
	test := func(t *testing.T) {
		etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) { // three members, in virtual time
			cache := OpenCache(t.Context(), etcd.Endpoints())
			etcd.Inject(fault.MoveLeader(etcd.Watched())) // waits until a member serves a watch
			etcd.Inject(fault.HangDisk(etcd.Leader()))
			etcd.Put("/limit", "18")
			require.Eventually(t, func() bool { return cache.Get("/limit") == "18" }, time.Minute, time.Second)
		})
	}
	fmt.Println(passes(test))
	// Output: true
}

func ExampleExplore() {
	test := func(t *testing.T) {
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) { // once for each order and fault
			client := etcd.Client()
			var a, b error
			etcd.Race(func() { a = Add(t.Context(), client) }, func() { b = Add(t.Context(), client) })
			if err := errors.Join(a, b); err != nil {
				require.True(t, etcd.Faulted(), err) // only a fault excuses an error
				return
			}
			require.Equal(t, "2", etcd.Get("/counter"))
		})
	}
	fmt.Println(passes(test))
	// Output: true
}

func ExampleChaos() {
	test := func(t *testing.T) {
		etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) { // once healthy, then up to 300 times with faults
			etcd.Put("/s/a", "1")
			cache := OpenCache(t.Context(), etcd.Endpoints())
			etcd.Put("/s/b", "2")
			etcd.Eventually(15*time.Second, func() bool { return cache.Get("/s/b") == "2" })
			etcd.Delete("/s/a")
			etcd.Settle()
			require.Equal(t, etcd.List("/s/"), cache.All())
		})
	}
	fmt.Println(passes(test))
}

func ExampleStart() {
	test := func(t *testing.T) {
		etcd := etcdtest.Start(t) // in real time, on loopback
		etcd.Inject(fault.Kill(etcd.Leader()))
		etcd.Put("/counter", "1") // waits for the next leader
		require.NoError(t, Add(t.Context(), etcd.Client()))
		require.Equal(t, "2", etcd.Get("/counter"))
	}
	fmt.Println(passes(test))
	// Output: true
}

// passes runs test and reports whether it passed. Examples and benchmarks need this because they have no *testing.T. The test's log goes to
// standard error.
func passes(test func(*testing.T)) bool {
	stdout := os.Stdout
	defer func() { os.Stdout = stdout }()
	os.Stdout = os.Stderr
	return bench.InTest("example", test)
}
