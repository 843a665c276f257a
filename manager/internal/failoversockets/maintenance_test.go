package failover_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/stormwatch/stormwatch/internal/plainetcd"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const (
	// stall is how long a member defragments or is frozen.
	stall = 15 * time.Second
	// subjectTTL is the TTL of each client's session. A renewal falls due during each stall, and the lease outlasts even a stall that
	// begins just before a renewal. With a TTL below 1.5 times stall, chance would decide which sessions survive.
	subjectTTL = 2 * stall
)

// The test does not compare the losses of clients with and without failover.Protect. That would be flaky, because chance decides on which
// member a stream resumes, and whether a login works there at once. Instead, each maintenance operation is one that a plain client can
// survive, and the protected clients must lose no watch, lock or session.
func TestMaintenanceCostsProtectedClientsNothing(t *testing.T) {
	testutil.Nightly(t)
	binary := etcdBinary(t)

	for _, operation := range []struct {
		name            string
		run             func(*testing.T, *operator, fleet)
		defragmentDelay time.Duration
	}{
		{"loses nothing when each member is defragmented after a compaction", compactAndDefragment, stall},
		{"loses nothing in a rolling restart", restartEach, 0},
		{"loses nothing when the leader freezes after a compaction", compactAndFreezeLeader, 0},
		{"loses nothing when etcd compacts while a follower is frozen", freezeFollowerAndCompact, 0},
	} {
		t.Run(operation.name, func(t *testing.T) {
			t.Parallel()

			o := newOperator(t, plainetcd.Start(t, plainetcd.Options{Binary: binary, DefragmentDelay: operation.defragmentDelay}))
			clients := startFleet(t, o)
			o.put(o.leader(), key, "first")
			o.keepWriting(busyKey)
			clients.awaitRevision(t, o.put(o.leader(), busyKey, ""))

			operation.run(t, o, clients)

			clients.checkLosses(t, o)
		})
	}
}

func compactAndDefragment(t *testing.T, o *operator, clients fleet) {
	members := o.leaderLast()
	o.compact(o.leader())

	for i, m := range members {
		ctx, cancel := context.WithTimeout(t.Context(), stall+testutil.Timeout)
		var defragmentation errgroup.Group
		defragmentation.Go(func() error {
			defer cancel()
			_, err := m.root.Defragment(ctx, m.Endpoint)
			return err
		})

		_, waited := observeStall(t, o, clients, m)
		require.NoError(t, defragmentation.Wait())
		// The first member is defragmented right after the compaction, and may not have reported progress since. Its streams may therefore
		// have to wait. The streams on the other members must move.
		if i > 0 {
			assert.Zero(t, waited, "streams that waited for %s", m.Name)
		}

		clients.awaitRevision(t, o.put(m, busyKey, ""))
	}
}

// restartEach restarts the members one by one. It does not compact first, because after a compaction a restart would end every watch
// without recent events, with or without failover.Protect.
func restartEach(t *testing.T, o *operator, clients fleet) {
	for _, m := range o.leaderLast() {
		plain, protected := clients.on(m).split()
		assert.NotEmpty(t, protected, "protected streams on %s", m.Name)

		m.Stop()
		clients.awaitRevision(t, o.put(o.other(m), busyKey, ""))
		assert.Zero(t, len(clients.on(m)), "streams that %s serves after its stop", m.Name)
		t.Logf("%s: %d plain and %d protected streams left", m.Name, len(plain), len(protected))

		m.Start()
	}
}

func compactAndFreezeLeader(t *testing.T, o *operator, clients fleet) {
	o.compact(o.leader())
	// Wait several probe intervals, so that each watch stream gets a progress response from after the compaction.
	time.Sleep(5 * time.Second)

	leader := o.leader()
	leader.Freeze()
	end := time.After(stall)
	_, waited := observeStall(t, o, clients, leader)
	assert.Zero(t, waited, "streams that waited")

	<-end
	leader.Resume()
}

// freezeFollowerAndCompact freezes a follower, and compacts revisions that the follower has not yet sent to its watches. No other member
// can continue those watches, so they must wait for the follower.
func freezeFollowerAndCompact(t *testing.T, o *operator, clients fleet) {
	leader := o.leader()
	follower := o.other(leader)

	follower.Freeze()
	end := time.After(stall)
	o.compact(leader)
	moved, _ := observeStall(t, o, clients, follower)
	assert.Zero(t, moved, "streams that moved")

	<-end
	follower.Resume()
}

// observeStall is called when the member m has just stopped serving. It writes through another member, and returns how many protected
// clients on m have moved and received the write, and how many still wait for m. It takes four fifths of stall. If a plain client on m
// receives the write, m was serving after all, and the test fails.
func observeStall(t *testing.T, o *operator, clients fleet, m *member) (moved, waited int) {
	const margin = stall / 5
	plain, protected := clients.on(m).split()
	assert.NotEmpty(t, plain, "plain streams on %s", m.Name)
	assert.NotEmpty(t, protected, "protected streams on %s", m.Name)

	end := time.After(stall - margin)
	time.Sleep(margin)
	revision := o.put(o.other(m), busyKey, "")
	<-end

	stalled := len(plain.on(m).behind(revision))
	assert.Equal(t, len(plain), stalled, "plain streams that %s has stalled", m.Name)

	moved = len(protected) - len(protected.behind(revision))
	waited = len(protected.on(m).behind(revision))
	assert.Equal(t, len(protected), moved+waited, "protected streams that moved from %s or waited for it", m.Name)

	t.Logf("%s: %d plain streams stalled; of %d protected ones, %d moved and %d waited", m.Name, stalled, len(protected), moved, waited)
	return moved, waited
}
