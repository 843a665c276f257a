package etcdtest

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/search"
)

// Eventually ends the test unless a condition holds within a limit. It calls condition at least every 100 ms, which should not block.
//
// In [Chaos], limit is the code's bound for a failover. The time starts again at each fault. It does not run during an outage, a cut-off,
// an injected delay, or the election after a leader's death, nor while gRPC then waits to redial, for up to two minutes. It does run while
// a member hangs or is down, or progress is dropped, and from 10 s after a connection has gone silent. Those faults outlast the limit.
// The faults of [Cluster.Inject] excuse nothing.
func (c *Cluster) Eventually(limit time.Duration, condition func() bool) {
	f := c.fixture
	f.t.Helper()
	if !f.holdsWithin("Eventually", limit, condition) {
		f.t.Fatalf("etcdtest: the condition of Eventually did not hold within %v", limit)
	}
}

// Await is [Cluster.Eventually] for a check that returns an error. A failure shows the last one. Use it also to retry a constructor, so
// that a run goes on after a fault has hit that.
func (c *Cluster) Await(limit time.Duration, check func() error) {
	f := c.fixture
	f.t.Helper()
	var err error
	holds := f.holdsWithin("Await", limit, func() bool {
		err = check()
		return err == nil
	})
	if !holds {
		f.t.Fatalf("etcdtest: the check of Await did not hold within %v: %v", limit, err)
	}
}

func (f *fixture) holdsWithin(method string, limit time.Duration, condition func() bool) bool {
	f.t.Helper()
	f.requireLimit(method, limit)
	if f.chaos != nil {
		return f.chaos.Eventually(method, limit, condition)
	}
	deadline := time.Now().Add(limit)
	return chaos.Poll(func() time.Time { return deadline }, condition)
}

func (f *fixture) requireLimit(method string, limit time.Duration) {
	f.t.Helper()
	if limit < time.Millisecond {
		f.t.Fatalf("etcdtest: the limit of %s is %v: want a millisecond or more, such as 15*time.Second", method, limit)
	}
}

// Always fails the test if a check keeps failing for longer than grace, from now until stop is called or the body returns. With a grace of
// zero, one error is enough. No fault excuses the check, and in [Chaos] an outage or a hang lasts for as long as it is failing.
//
// Another goroutine calls check every 100 ms, so it must be safe for concurrent use, and should not block. A failure shows its last error.
// If it is failing at the end, but not yet for too long, the summary says so.
func (c *Cluster) Always(grace time.Duration, check func() error) (stop func()) {
	c.fixture.t.Helper()
	if grace != 0 {
		c.fixture.requireLimit("Always", grace)
	}
	return c.fixture.monitor(&chaos.Monitor{Name: "Always", Limit: grace, Check: check})
}

// Recovers is [Cluster.Always], but outages and delays excuse the check, as in [Cluster.Eventually]. A cut-off excuses it only if it hits
// this instance, and no rival is listed that could take over.
func (c *Cluster) Recovers(limit time.Duration, check func() error, rivals ...*Cluster) (stop func()) {
	c.fixture.t.Helper()
	c.fixture.requireLimit("Recovers", limit)
	if slices.Contains(rivals, nil) {
		c.fixture.t.Fatal("etcdtest: a rival of Recovers is nil: want another instance, such as etcd.Instance(2)")
	}

	excuses := chaos.OutagesOf(c.cluster, c.client)
	if slices.ContainsFunc(rivals, func(rival *Cluster) bool { return rival != c }) {
		excuses = chaos.Outages
	}
	return c.fixture.monitor(&chaos.Monitor{Name: "Recovers", Limit: limit, Check: check, Excuses: excuses})
}

func (f *fixture) monitor(m *chaos.Monitor) (stop func()) {
	f.t.Helper()
	m.Site = f.testSite()
	m.Run = f.chaos
	m.OnFailure = func(err error) {
		fmt.Fprintf(f.t.Output(), "%s: etcdtest: %v\n", m.Site, err) // t.Error would name a line of the monitor's goroutine
		f.t.Fail()
	}
	m.Start()

	stop = func() {
		if doubt := m.Stop(); doubt != "" && f.chaos == nil {
			fmt.Fprintf(f.t.Output(), "etcdtest: %s (%s)\n", search.OpenCheck, doubt)
		}
	}
	f.t.Cleanup(stop) // with Start, the test's cleanup functions come before finish

	f.mu.Lock()
	defer f.mu.Unlock()
	f.monitors = append(f.monitors, stop)
	return stop
}

func (f *fixture) stopMonitors() {
	f.mu.Lock()
	monitors := slices.Clone(f.monitors)
	f.mu.Unlock()
	for _, stop := range monitors {
		stop()
	}
}

// Requests returns how many requests all instances have made to this cluster so far, also through clients of their own. It counts each
// attempt, each renewal of a lease, and each request on a watch's stream, but not [Cluster.Put] and the like, or [Cluster.DirectClient].
// It misses requests that pass no interceptors, such as the probes of package failover. It needs virtual time.
func (c *Cluster) Requests() int {
	f := c.fixture
	f.t.Helper()
	if f.connections == nil {
		f.t.Fatal("etcdtest: Requests needs virtual time: use Run or Chaos")
	}
	return f.connections.requests(func(cc *grpc.ClientConn) bool { return f.clusterOf(cc) == c.cluster })
}
