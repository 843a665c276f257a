package failover_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/internal/plainetcd"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

const (
	guardedPrefix = "/guarded/"
	// The watched prefix holds 10 MB. At that size, package guard waits 200 s before it first compares all keys with another member's.
	guardedKeys      = 10_000
	guardedValueSize = 1000
	guardedInstances = 20
)

// A watch without events must resume at a recent revision when it moves to another member. If the watch resumed at the revision at which
// its keys were last compared, the new member would read all later history, and meanwhile hold the lock that writes need.
func TestMoveOfGuardReplaysNothing(t *testing.T) {
	testutil.Nightly(t)
	o := startWithoutLogins(t)
	leader := o.leader()
	follower := o.other(leader)
	fillGuardedPrefix(t, leader)

	for range guardedInstances {
		connect(t, plainConfig(follower)).Watch(t.Context(), guardedPrefix, clientv3.WithPrefix())
	}
	stayed := writesDuringPause(t, o, follower, func() {})

	fleet := startGuardedFleet(t, o, nil)
	writeHistory(t, leader)
	written := o.put(leader, busyKey, "")
	// So many writes can make a member fall behind, so that a watch moves already. Such a move must not reread any values either.
	require.Zero(t, fleet.tap.Take().Values, "values that were read again")
	moved := writesDuringPause(t, o, follower, func() {})

	t.Logf("the slowest write of another client: %v with plain watches, and %v with guarded ones", slices.Max(stayed), slices.Max(moved))
	assert.Less(t, total(moved), 10*total(stayed), "the time that the writes took")

	fleet.awaitChange(t, o)
	cost := fleet.tap.Take()
	require.NotEmpty(t, cost.Starts)
	assert.Less(t, written-slices.Min(cost.Starts), int64(historyRevisions/2), "revisions of the history that a moved watch replays")
	assert.Zero(t, cost.Values, "values that were read again")
}

func TestMaintenanceCausesGuardNoReread(t *testing.T) {
	testutil.Nightly(t)
	o := connectOperator(t, plainetcd.Start(t, plainetcd.Options{Binary: etcdBinary(t), DefragmentDelay: 2 * time.Second}))
	fillGuardedPrefix(t, o.leader())
	o.keepWriting(busyKey)
	fleet := startGuardedFleet(t, o, nil)

	for _, gap := range []time.Duration{0, 3 * time.Second} {
		members := o.leaderLast()
		o.compact(o.leader())
		time.Sleep(gap)
		for _, m := range members {
			_, err := m.root.Defragment(bounded(t), m.Endpoint)
			require.NoError(t, err)
		}

		fleet.awaitChange(t, o)
		assert.Zero(t, fleet.tap.Take().Values, "values that were read again, with a gap of %v", gap)
	}
}

// The test freezes one follower after another for 3 s, and changes the watched prefix in the first, second or third second. The prefix does
// not change between the freezes, so a watch that moves resumes at the revision of a progress response. Every snapshot must equal what etcd
// held at the snapshot's revision.
func TestMoveOfGuardShowsOnlyTrueSnapshots(t *testing.T) {
	testutil.Nightly(t)
	o := startWithoutLogins(t)
	fillGuardedPrefix(t, o.leader())
	o.keepWriting(busyKey)

	var mu sync.Mutex
	shown := make(map[int64]map[string]guard.Value)
	count := 0
	fleet := startGuardedFleet(t, o, func(s guard.Snapshot) {
		mu.Lock()
		defer mu.Unlock()
		count++
		if earlier, exists := shown[s.Revision]; exists {
			assert.True(t, maps.Equal(earlier, s.Values), "two snapshots of revision %d differ", s.Revision)
		}
		shown[s.Revision] = s.Values
	})

	for round := range 9 {
		leader := o.leader()
		paused := o.leaderLast()[round%2]
		time.Sleep(4 * time.Second)

		paused.Freeze()
		for step := range 3 {
			if step == round%3 {
				changeGuardedPrefix(t, leader, round)
			}
			time.Sleep(time.Second)
		}
		paused.Resume()
	}
	fleet.awaitChange(t, o)
	moves := len(fleet.tap.Take().Starts)
	require.NotZero(t, moves)

	mu.Lock()
	defer mu.Unlock()
	for revision, values := range shown {
		assert.True(t, maps.Equal(readGuardedPrefix(t, o.members[0], revision), values), "the snapshot of revision %d", revision)
	}
	t.Logf("%d snapshots of %d revisions, across %d moves", count, len(shown), moves)
}

// guardedFleet holds one watch for each of several guard clients, which are spread over the members. tap counts the clients' traffic.
type guardedFleet struct {
	watches []*guard.Watch
	tap     testcluster.Tap
}

// startGuardedFleet starts guardedInstances clients that watch guardedPrefix, one after the other. It then resets the traffic counts, so
// that they leave out the clients' initial reads.
func startGuardedFleet(t *testing.T, o *operator, onChange func(guard.Snapshot)) *guardedFleet {
	f := &guardedFleet{}
	endpoints := o.endpoints()
	for range guardedInstances {
		endpoints = slices.Concat(endpoints[1:], endpoints[:1])
		client, err := guard.Open(guard.Config{Endpoints: endpoints, DialOptions: f.tap.DialOptions()})
		require.NoError(t, err)
		t.Cleanup(func() { _ = client.Close() })

		w := client.Watch(guardedPrefix, onChange)
		testutil.Eventually(t, "the watch is confirmed", func() bool { return w.Status().Confirmed })
		f.watches = append(f.watches, w)
	}

	f.tap.Take()
	return f
}

// awaitChange writes a key under guardedPrefix, and waits until every watch has received that write.
func (f *guardedFleet) awaitChange(t *testing.T, o *operator) {
	revision := o.put(o.leader(), guardedPrefix+"marker", "")
	for _, w := range f.watches {
		testutil.Eventually(t, "the watch has the change", func() bool { return w.Status().Revision >= revision })
	}
}

func fillGuardedPrefix(t *testing.T, via *member) {
	var puts []clientv3.Op
	for i := range guardedKeys {
		puts = append(puts, clientv3.OpPut(fmt.Sprint(guardedPrefix, i), strings.Repeat("x", guardedValueSize)))
	}

	for batch := range slices.Chunk(puts, writesPerRevision) {
		_, err := via.root.Txn(bounded(t)).Then(batch...).Commit()
		require.NoError(t, err)
	}
}

// changeGuardedPrefix updates one key, deletes another and creates a third, so that the number of keys does not reveal the change.
func changeGuardedPrefix(t *testing.T, via *member, round int) {
	for _, op := range []clientv3.Op{
		clientv3.OpPut(fmt.Sprint(guardedPrefix, 2*round), "updated"),
		clientv3.OpDelete(fmt.Sprint(guardedPrefix, 2*round+1)),
		clientv3.OpPut(fmt.Sprint(guardedPrefix, "new-", round), "created"),
	} {
		_, err := via.root.Do(bounded(t), op)
		require.NoError(t, err)
	}
}

func readGuardedPrefix(t *testing.T, via *member, revision int64) map[string]guard.Value {
	response, err := via.root.Get(bounded(t), guardedPrefix, clientv3.WithPrefix(), clientv3.WithRev(revision))
	require.NoError(t, err)

	values := make(map[string]guard.Value)
	for _, kv := range response.Kvs {
		values[string(kv.Key)] = guard.Value{Value: string(kv.Value), CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision}
	}
	return values
}
