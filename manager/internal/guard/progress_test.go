package guard_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// In the tests of this file, progress responses overtake an event, as they can before etcd 3.5.8. A plain watch gets such an event when it
// resumes, so the client must not resume beyond it.

// writeElsewhere writes outside the watched prefixes, ten times a second.
func writeElsewhere(alpha *testcluster.Fake, d time.Duration) {
	const interval = 100 * time.Millisecond
	for range d / interval {
		alpha.Put("/elsewhere", "x")
		time.Sleep(interval)
	}
}

// overtakeDeletion deletes ownerKey. The given members send no event for it on their open streams, but report later revisions for d.
func overtakeDeletion(alpha *testcluster.Fake, d time.Duration, members ...*testcluster.FakeMember) {
	for _, member := range members {
		member.Withhold.Store(true)
	}
	alpha.Delete(ownerKey)
	writeElsewhere(alpha, d)
	for _, member := range members {
		member.Withhold.Store(false)
	}
}

// startWithOwner starts a fake cluster that has ownerKey, and a client that has seen the cluster busy for a while.
func startWithOwner(t *testing.T, members int) (*testcluster.Fake, *testClient) {
	alpha := testcluster.StartFake(t, members)
	alpha.Put(ownerKey, "old")
	m := start(t, fakeConfig(alpha, guard.Options{}))
	writeElsewhere(alpha, 10*time.Second+500*time.Millisecond)
	return alpha, m
}

func TestBrokenStreamResumesAtLastEvent(t *testing.T) {
	for _, members := range []int{1, 3} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				alpha, m := startWithOwner(t, members)
				overtakeDeletion(alpha, 5*time.Second, alpha.Members...)
				require.Contains(t, m.view().Services, ownerKey)

				alpha.Cut()
				time.Sleep(time.Second)
				require.NotContains(t, m.view().Services, ownerKey)
			})
		})
	}
}

// The streams break one after the other, as in a rolling restart, so the watch is never without a stream.
func TestStreamsThatBreakInTurnSkipNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, m := startWithOwner(t, 3)
		overtakeDeletion(alpha, 5*time.Second, alpha.Members...)
		for _, member := range alpha.Members[:2] {
			member.Cut()
			time.Sleep(time.Second)
		}
		require.NotContains(t, m.view().Services, ownerKey)
	})
}

func TestSilentClusterResumesAtLastEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, m := startWithOwner(t, 1)
		member := alpha.Members[0]
		overtakeDeletion(alpha, 5*time.Second, member)

		member.DropProgress.Store(true)
		member.Hang.Store(true)
		time.Sleep(11 * time.Second)
		require.Equal(t, uint64(2), m.reattaches(guard.ReasonIdle))
		member.DropProgress.Store(false)
		member.Hang.Store(false)

		time.Sleep(5 * time.Second)
		require.NotContains(t, m.view().Services, ownerKey)
	})
}

// Streams that leave silent members resume from a progress response, but only from one that a later response has followed.
func TestOneEarlyProgressResponseSkipsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, m := startWithOwner(t, 5)
		overtakeDeletion(alpha, 700*time.Millisecond, alpha.Members[:2]...)
		for _, member := range alpha.Members[:2] {
			member.DropProgress.Store(true)
		}
		writeElsewhere(alpha, leaveTime)
		require.NotContains(t, m.view().Services, ownerKey)
	})
}

// One stream skips the deletion when it leaves its member. The other stream has delivered it, so the difference must be found.
func TestEventThatOneMoveSkippedIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, m := startWithOwner(t, 3)
		overtakeDeletion(alpha, 5*time.Second, alpha.Members[0])
		alpha.Members[0].Stall()
		writeElsewhere(alpha, leaveTime)
		require.NotNil(t, m.stale("http://m0"))

		alpha.Members[1].Freeze()
		alpha.Put(servicePrefix+"later", "x")
		time.Sleep(time.Second)
		require.Contains(t, m.view().Services, servicePrefix+"later")
		require.NotContains(t, m.view().Services, ownerKey)
	})
}

// With one member in reach, no second stream could reveal a skipped event. So the stream must not trust that member's progress.
func TestOnlyStreamSkipsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, m := startWithOwner(t, 1)
		member := alpha.Members[0]
		overtakeDeletion(alpha, 3*time.Second, member)
		member.DropProgress.Store(true)
		writeElsewhere(alpha, leaveTime)
		require.NotContains(t, m.view().Services, ownerKey)
	})
}

// The other stream's member has been frozen since before the deletion, so only one member claims that there was no event.
func TestStreamSkipsOnlyWhatBothMembersReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha, m := startWithOwner(t, 5)
		alpha.Members[1].Freeze()
		overtakeDeletion(alpha, 3*time.Second, alpha.Members[0])
		alpha.Members[0].Stall()
		writeElsewhere(alpha, 3*time.Second)
		require.NotContains(t, m.view().Services, ownerKey)
	})
}
