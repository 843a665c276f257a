package etcdtest_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/etcdtest/internal/chaos"
	"github.com/stormwatch/stormwatch/harness/internal/report/explain"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

// effect describes how to observe a kind of fault: on a cluster with this many members, probe must return want if the fault is injected at
// the first opportunity.
type effect struct {
	members int
	probe   probe
	want    string
}

var effects = map[string]effect{
	"refused":          {1, probeWrite, "not applied, answered after 0s: etcdserver: too many requests"},
	"lost":             {1, probeWrite, "applied after 0s, answered after 0s: " + leaderTimeout},
	"broken":           {1, probeWrite, "applied after 0s, answered after 0s: " + brokenConnection},
	"deadline":         {1, probeWrite, "applied after 0s, answered after 7s: etcdserver: request timed out"},
	"late-request":     {1, probeWrite, "applied after 300ms, answered after 300ms: <nil>"},
	"late-response":    {1, probeWrite, "applied after 0s, answered after 300ms: <nil>"},
	"stalled-request":  {1, probeWrite, "applied after 10s, answered after 10s: <nil>"},
	"stalled-response": {1, probeWrite, "applied after 0s, answered after 10s: <nil>"},
	"delayed":          {1, probeWrite, "applied after 300ms, answered after 0s: etcdserver: request timed out"},
	"overtaken":        {1, probeTwoWrites, "the first write wins"},
	"refusing":         {1, probeLaterWrites, "after 19s: etcdserver: too many requests; after 21s: <nil>"},

	"late-event":      {1, probeWatch, "an event after 300ms"},
	"stalled-event":   {1, probeWatch, "an event after 10s"},
	"watch-ends":      {1, probeWatch, "etcdserver: no leader"},
	"watch-compacted": {1, probeWatch, compacted},
	"compacted":       {1, probeHistory, compacted},
	"progress":        {1, probeNotifications, "plain: nothing; with WithProgressNotify: progress"},

	"late-renewal": {1, probeRenewal, "answered after 4s, with 4s of the TTL gone"},
	"expired":      {1, probeLeasedKey, "lease: false, key: false"},
	"keys-deleted": {1, probeLeasedKey, "lease: true, key: false"},
	"restart":      {1, probeOldLeases, "left: [/renewed /young]"},

	"outage":            {1, probeOutage, "served: [], connected: false, compacted: false"},
	"outage-compacted":  {1, probeOutage, "served: [], connected: false, compacted: true"},
	"cut-off":           {1, probeOutage, "served: [2], connected: true, compacted: false"},
	"cut-off-compacted": {1, probeOutage, "served: [2], connected: false, compacted: true"},
	"half-open":         {1, probeConnections, "old: false, new: true"},

	"leader-moves": {3, probeLeader, "new leader: true, members up: 3"},
	"leader-dies":  {3, probeLeader, "new leader: true, members up: 2"},
	"no-quorum":    {3, probeQuorum, "members up: 1, writable within 19s: false"},
	"slow-disk":    {3, probeWatchedMember, "leads: true, a write is slow: true"},
	"hung-leader":  {3, probeSilentWatch, "new term: true, the watch gets nothing"},
	"hung-member":  {3, probeStaleRead, "0 keys"},
	"no-progress":  {3, probeProgressRequest, "nothing"},
	"late-login":   {3, probeNewWatch, refusedWatch},

	"isolated-member": {3, probeWatchWithLeader, "etcdserver: no leader"},
}

const (
	leaderTimeout    = "etcdserver: request timed out, possibly due to previous leader failure"
	brokenConnection = "rpc error: code = Unavailable desc = error reading from server: EOF"
	compacted        = "etcdserver: mvcc: required revision has been compacted"
)

// requireEffect runs e.probe twice, without a fault and with a fault of the given kind. Only the second run may return e.want.
func requireEffect(t *testing.T, kind string, e effect) {
	t.Helper()
	options := only(kind, 2)
	options.Members = e.members
	options.Auth = kind == "late-login"
	var seen []string
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		seen = append(seen, e.probe(t.Context(), etcd))
	}, options)

	require.Len(t, seen, 2)
	require.NotEqual(t, e.want, seen[0], "in the healthy run")
	require.Equal(t, e.want, seen[1])
}

func TestEachFaultHasItsEffect(t *testing.T) {
	testutil.Long(t)
	require.ElementsMatch(t, chaos.KindNames(), slices.Collect(maps.Keys(effects)), "each kind of fault needs an entry in effects")
	for _, kind := range chaos.KindNames() {
		t.Run(kind, func(t *testing.T) { requireEffect(t, kind, effects[kind]) })
	}
}

func TestFaultsMeetTheCallersDeadline(t *testing.T) {
	for kind, want := range map[string]string{
		"refused":          "after 1s: context deadline exceeded",
		"deadline":         "after 1s: context deadline exceeded",
		"stalled-request":  "after 900ms: <nil>",
		"stalled-response": "after 1s: <nil>",
	} {
		t.Run(kind, func(t *testing.T) { requireEffect(t, kind, effect{1, probeShortRead, want}) })
	}
}

func TestRestartAddsAnElectionTimeoutToLeases(t *testing.T) {
	requireEffect(t, "restart", effect{1, probeLeaseEnd, "the lease ends after 11s"})
}

func TestLostHitsWritesWithoutKeys(t *testing.T) { requireEffect(t, "lost", lostRole) }

var lostRole = effect{1, probeRole, "roles: [shop], " + leaderTimeout}

func TestExploreHasTheSameEffects(t *testing.T) {
	for _, e := range []effect{lostRole, {1, probeShortRead, "after 1s: context deadline exceeded"}} {
		var seen []string
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			etcd.Race(func() { seen = append(seen, e.probe(t.Context(), etcd)) })
		})
		require.Contains(t, seen, e.want)
	}
}

func TestRefusedReadUnderAMutexSkipsNoRun(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		var mu sync.Mutex
		client := etcd.Client()
		read := func() {
			mu.Lock()
			defer mu.Unlock()
			_ = shortRead(t.Context(), client)
		}
		etcd.Race(read, read)
	})
}

// renewAndReport renews a lease and writes a status key in the same loop, and sleeps for 9 s if the write fails. A lease of 15 s survives
// either a slow write or that sleep, but expires if a write is slow and then fails.
func renewAndReport(ctx context.Context, client *clientv3.Client, lease clientv3.LeaseID) {
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		_, _ = client.KeepAliveOnce(ctx, lease)
		if _, err := client.Put(ctx, "/status", "up"); err != nil {
			time.Sleep(9 * time.Second)
		}
	}
}

func TestSlowTimeoutFindsBlockedRenewals(t *testing.T) {
	for kind, want := range map[string]bool{"lost": false, "stalled-response": false, "deadline": true} {
		t.Run(kind, func(t *testing.T) {
			expired := false
			etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
				lease := leaseKey(t.Context(), etcd, etcd.DirectClient(), "/leader", 15)
				go renewAndReport(t.Context(), etcd.Client(), lease)
				time.Sleep(20 * time.Second)
				expired = etcd.Get("/leader") == ""
				require.Equal(t, expired, etcd.LeaseLost())
			}, only(kind, 2))
			require.Equal(t, want, expired)
		})
	}
}

func TestWithoutLostLeavesOutSlowTimeout(t *testing.T) {
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		_, err := etcd.Client().Put(t.Context(), "/k", "v")
		require.NoError(t, err)
	}, etcdtest.Options{Without: "refused lost broken", Faults: 1})
}

func TestSlowTimeoutIsExcused(t *testing.T) {
	requireEffect(t, "deadline", effect{1, func(ctx context.Context, etcd *etcdtest.Cluster) string {
		client := etcd.Client()
		began := time.Now()
		results := make(chan error, 1)
		go func() {
			_, err := client.Put(ctx, "/k", "v")
			results <- err
		}()
		etcd.Eventually(time.Second, func() bool { return len(results) > 0 })
		return time.Since(began).Round(time.Second).String()
	}, "7s"})
}

func TestEachFaultIsDescribed(t *testing.T) {
	var described []string
	for _, group := range explain.ChaosGroups {
		for _, f := range group.Faults {
			described = append(described, f.Name)
		}
	}
	require.ElementsMatch(t, chaos.KindNames(), described)
}
