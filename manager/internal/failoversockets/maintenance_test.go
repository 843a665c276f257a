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
	// subjectTTL makes a renewal due in each stall, and outlasts a stall that begins just before one. With a TTL under one and a half
	// stalls, chance would decide which sessions survive.
	subjectTTL = 2 * stall
)

// Chance decides where a stream resumes, and whether a plain client's login works there at once. A comparison of two counts would
// therefore be flaky. Instead, each operation is one that a plain client can survive, and protected clients must lose nothing at all.
func TestMaintenanceCostsProtectedClientsNothing(t *testing.T) {
	testutil.Nightly(t)
	binary := etcdBinary(t)

	for _, operation := range []struct {
		name            string
		run             func(*testing.T, *operator, fleet)
		defragmentDelay time.Duration
	}{
		{"defragmentation", compactAndDefragment, stall},
		{"restart", restartEach, 0},
		{"frozen-leader", compactAndFreezeLeader, 0},
		{"frozen-follower", freezeFollowerAndCompact, 0},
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
		if i > 0 { // the first member may not have reported progress since the compaction
			assert.Zero(t, waited, "streams that waited for %s", m.Name)
		}

		clients.awaitRevision(t, o.put(m, busyKey, ""))
	}
}

// restartEach does not compact, since a restart would then end the quiet watches of any client.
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
	time.Sleep(5 * time.Second) // the age of the compaction: several intervals, in each of which a stream learns its progress

	leader := o.leader()
	leader.Freeze()
	end := time.After(stall)
	_, waited := observeStall(t, o, clients, leader)
	assert.Zero(t, waited, "streams that waited")

	<-end
	leader.Resume()
}

// freezeFollowerAndCompact compacts revisions that the follower has not sent, so no other member can continue its watches.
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

// observeStall takes most of a stall that has just begun, and counts what the member's protected streams do. It writes through another
// member. If a plain stream on the stalled one gets that write, there was no stall, and the test fails.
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
