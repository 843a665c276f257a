package harness_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/embedded"
	"github.com/stormwatch/stormwatch/harness/internal/inject/point"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/harness/virtual"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/realtime"
)

// TestEnginesGiveSameResponses sends the same requests in the same situations on all engines, and compares the responses. The embedded
// engine runs etcd as users do, so if the virtual engine differs from it, the virtual engine is wrong. The process engine runs an older
// etcd, which must respond like the newest one, except as listed in [differences].
func TestEnginesGiveSameResponses(t *testing.T) {
	testutil.Long(t)
	simulated := make([]string, len(observations))
	for i, o := range observations {
		t.Run("virtual/"+o.name, func(t *testing.T) {
			simulated[i] = observe(t, virtual.New(t, 1), o.look)
			t.Log(simulated[i])
		})
	}

	// The subtests in real time mostly wait, so they run in parallel. They start only after the virtual engine's subtests, because no other
	// test may run in the process while virtual time is in use.
	t.Parallel()
	for i, o := range observations {
		t.Run("embedded/"+o.name, func(t *testing.T) {
			t.Parallel()
			requireObservation(t, embedded.Engine{}, o.name, o.look, simulated[i])
		})

		t.Run("process/"+o.name, func(t *testing.T) {
			testutil.SkipUnlessProcesses(t)
			if !slices.Contains(quickInProcesses, o.name) {
				testutil.Nightly(t)
			}
			older := process.New(t, olderVersion)

			t.Parallel()
			answers := strings.NewReplacer(append(differences[o.name], "version "+version.Version, "version "+olderVersion)...)
			requireObservation(t, older, o.name, o.look, answers.Replace(simulated[i]))
		})
	}
}

// olderVersion is the etcd release that tests run as separate processes, to compare it with the newer release that is linked in.
const olderVersion = "3.5.21"

// quickInProcesses names the observations that run against olderVersion outside the nightly run too.
var quickInProcesses = []string{"a leader whose disk hangs", "a leader that is isolated", "a member that was killed and is back"}

// differences lists, by observation, how the responses of olderVersion differ. Each list holds pairs of texts for strings.NewReplacer: the
// newest etcd's response, and then the older one's.
var differences = map[string][]string{
	// In the older etcd, this fault hangs the sync of the database, so every request that reads the database hangs too.
	"a follower that applies nothing": {
		"gives: nothing", "gives: 1 event", "(<nil>): progress", "(<nil>): nothing", "serializable read: up to date false",
		"serializable read: timeout",
		"status: leads itself false, has a leader true, version " + version.Version + ", errors []", "status: timeout",
	},
	// etcd 3.5 answers a progress request even if the watch starts after the store's current revision.
	"a watch on keys that no longer change": {"(<nil>): nothing", "(<nil>): progress"},
}

// requireObservation fails the test unless an observation gives the expected result. It makes up to three attempts if the machine or an
// internal etcd entry interferes.
func requireObservation(t *testing.T, e harness.Engine, name string, look func(*testCluster), want string) {
	t.Helper()
	for n := 1; ; n++ {
		a := &realtime.Attempt{TB: t}
		real := ""
		stall := harness.Stall(e, func() {
			a.Try(func() {
				real = observe(a, e, look)
				require.Equal(a, want, real)
			})
		})
		answer, may := flakyAnswers[name]
		switch {
		case a.Failure() == "":
			return
		case n == 3 || stall == nil && (!may || !strings.Contains(real, answer)):
			t.Fatal(a.Failure())
		}
		t.Logf("made again, since the machine (%v) or an entry of etcd's own has disturbed it: %s", stall, a.Failure())
	}
}

// flakyAnswers gives, by observation, the response that shows that etcd's background work has disturbed an embedded member. An observation
// that gets this response is tried again.
var flakyAnswers = map[string]string{"a follower that applies nothing": "status: timeout"}

var observations = []struct {
	name string
	look func(*testCluster)
}{
	{"a healthy leader", func(l *testCluster) { l.probe(l.leader()) }},
	{"the services of a member", (*testCluster).probeServices},
	{"a lock and a leadership that a member keeps for its clients", (*testCluster).probeLocks},
	{"a leader whose disk hangs", func(l *testCluster) {
		old := l.leader()
		l.watchOn(old)
		l.inject(old, point.WALSave, point.Hang)
		l.putAsync(old) // an etcd process notices a hung disk only when it has something to write
		l.newLeader(old)
		l.probe(old)
		l.board.Close()
		l.awaitHealed(old)
	}},
	{"a follower whose disk hangs", func(l *testCluster) {
		follower := l.others(l.leader())[0]
		l.watchOn(follower)
		l.inject(follower, point.WALSave, point.Hang)
		l.putAsync(l.leader())
		l.sleep(4 * l.timing.Election)
		l.probe(follower)
		l.board.Close()
		l.awaitHealed(follower)
	}},
	{"a follower that applies nothing", func(l *testCluster) {
		// Some seconds after its start, etcd commits an entry that sets the cluster's version. If the embedded follower hung while it
		// applies that entry, it would hold a lock that every call needs. So we wait until the version is set. On a busy machine etcd may
		// propose such an entry again. An entry that updates a member's addresses, committed while the follower hangs, has the same effect.
		l.await("the cluster's version", func() bool {
			for _, m := range l.names {
				direct, err := l.members.Direct(m)
				require.NoError(l.t, err)
				// etcd sets the storage version after the cluster's version, so a status with the storage version shows that both are set.
				st, err := direct.Client.Status(l.ctx, "")
				if err == nil && strings.HasPrefix(st.Version, "3.5.") {
					l.sleep(4 * l.timing.Election) // etcd before 3.6 reports no storage version, so just wait
				} else if err != nil || st.StorageVersion != version.Cluster(st.Version)+".0" {
					return false
				}
			}
			return true
		})
		follower := l.others(l.leader())[0]
		l.watchOn(follower)
		l.inject(follower, point.Apply, point.Hang)
		l.sleep(l.timing.Heartbeat)
		l.probe(follower)
		l.board.Close()
		l.awaitHealed(follower)
	}},
	{"a leader that is isolated", func(l *testCluster) {
		old := l.leader()
		l.watchOn(old)
		l.isolate(old)
		l.newLeader(old)
		l.sleep(4 * l.timing.Election)
		l.probe(old)
		l.board.Close()
		l.awaitHealed(old)
	}},
	{"a follower that is isolated", func(l *testCluster) {
		follower := l.others(l.leader())[0]
		l.watchOn(follower)
		l.isolate(follower)
		l.sleep(6 * l.timing.Election)
		l.probe(follower)
		l.board.Close()
		l.awaitHealed(follower)
	}},
	{"a leader that cannot send", func(l *testCluster) {
		old := l.leader()
		l.watchOn(old)
		// A member must itself open the stream on which it receives a peer's messages. The leader could not do that once its messages are
		// dropped, so give it time now.
		l.sleep(l.timing.Election)
		for _, m := range l.others(old) {
			l.inject(old, point.PeerSend(m), point.Drop)
		}
		next := l.newLeader(old)
		l.sleep(4 * l.timing.Election)
		// The old leader still receives messages, so it follows the new leader. We wait for that, because a scheduling delay of an election
		// timeout leaves it without a leader for a moment.
		l.await("a follower", func() bool { return l.members.Status(old).Leader == l.members.Status(next).ID })
		l.probe(old)
		l.board.Close()
		l.awaitHealed(old)
	}},
	{"a member that is frozen", func(l *testCluster) {
		frozen := l.others(l.leader())[0]
		l.watchOn(frozen)
		for _, m := range l.others(frozen) {
			l.inject(frozen, point.PeerSend(m), point.Hang)
			l.inject(m, point.PeerSend(frozen), point.Hang)
		}
		l.inject(frozen, point.ClientRead, point.Hang)
		l.inject(frozen, point.ClientWrite, point.Hang)
		l.inject(frozen, point.ClientAccept, point.Hang)
		l.probe(frozen)
		l.board.Close()
		l.awaitHealed(frozen)
	}},
	{"a member that was killed and is back", func(l *testCluster) {
		victim := l.leader()
		l.put(victim, "/conformance", "before")
		require.NoError(l.t, l.members.Kill(l.ctx, victim))
		l.newLeader(victim)
		l.put(l.others(victim)[0], "/conformance", "meanwhile")
		require.NoError(l.t, l.members.Restart(l.ctx, victim))
		l.note("it knows %s", l.read(victim, "/conformance"))
		l.probe(victim)
	}},
	{"a watch whose start is compacted", func(l *testCluster) {
		m := l.leader()
		c := l.client(m)
		for range 5 {
			l.put(m, "/conformance", "v")
		}
		resp, err := c.Get(l.ctx, "/conformance")
		require.NoError(l.t, err)
		_, err = c.Compact(l.ctx, resp.Header.Revision)
		require.NoError(l.t, err)
		r := <-c.Watch(l.ctx, "/conformance", clientv3.WithRev(2))
		l.note("canceled %v, %v, compacted at the revision asked for %v", r.Canceled, r.Err(), r.CompactRevision == resp.Header.Revision)
	}},
	{"a watch on keys that no longer change", func(l *testCluster) {
		m := l.leader()
		l.put(m, "/conformance", "the last")
		resp, err := l.client(m).Get(l.ctx, "/conformance")
		require.NoError(l.t, err)
		for i, name := range []string{"the last revision", "the next revision"} {
			ctx, cancel := context.WithCancel(l.ctx)
			c := l.client(m)
			watch := c.Watch(ctx, "/conformance", clientv3.WithRev(resp.Header.Revision+int64(i)), clientv3.WithCreatedNotify())
			l.note("from %s: %s", name, l.next(watch, l.timing.Election))
			l.note("the watch gives: %s", l.next(watch, l.timing.Election))
			err := c.RequestProgress(ctx)
			l.note("asked for progress (%v): %s", err, l.next(watch, l.timing.Election))
			cancel()
		}
	}},
	{"a lease over changes of the leader", func(l *testCluster) {
		old := l.leader()
		c := l.client(l.others(old)[0])
		lease, err := c.Grant(l.ctx, 60)
		require.NoError(l.t, err)
		_, err = c.Put(l.ctx, "/leased", "v", clientv3.WithLease(lease.ID))
		require.NoError(l.t, err)
		require.NoError(l.t, l.members.Kill(l.ctx, old))
		now := l.newLeader(old)
		l.note("the key exists: %s", l.read(now, "/leased"))
		alive, err := c.KeepAliveOnce(l.ctx, lease.ID)
		require.NoError(l.t, err)
		l.note("renewed through a member to %d s", alive.TTL)
		_, err = l.client(now).Revoke(l.ctx, lease.ID)
		require.NoError(l.t, err)
		_, err = c.KeepAliveOnce(l.ctx, lease.ID)
		l.note("once revoked: %v", err)
		l.note("the key is gone: %s", l.read(now, "/leased"))
		require.NoError(l.t, l.members.Restart(l.ctx, old))
	}},
	{"a cluster that adds a member and removes its leader", func(l *testCluster) {
		require.NoError(l.t, l.members.Add(l.ctx, "m4"))
		l.names = append(l.names, "m4")
		list, err := l.client("m4").MemberList(l.ctx)
		require.NoError(l.t, err)
		l.note("%d members after adding one", len(list.Members))
		l.put("m4", "/conformance", "through the new one")
		leader := l.leader()
		require.NoError(l.t, l.members.Remove(l.ctx, leader))
		l.names = l.others(leader)
		l.newLeader(leader)
		l.put("m4", "/conformance", "without the old leader")
		list, err = l.client("m4").MemberList(l.ctx)
		require.NoError(l.t, err)
		l.note("%d members after removing one, leader removed %v", len(list.Members), l.leader() != leader)
		l.note("it knows %s", l.read(l.names[0], "/conformance"))
	}},
}
