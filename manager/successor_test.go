package manager_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// The cluster is restored from a backup while the manager reaches no member, and the manager then gets new endpoints. The revision at the
// new endpoints is lower than the view's. The manager must switch to them without waiting for the old revision, which the restored cluster
// may never reach again.
func TestSuccessorTakesOverRestoredCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 3)
		for _, m := range alpha.Members[1:] {
			// Hide this member from the member list. Otherwise the manager would discover the member before the endpoints change.
			m.Unlisted.Store(true)
		}
		target := fakeTarget(alpha, "alpha")
		everywhere := target.Endpoints
		target.Endpoints = everywhere[:1]
		m := startManager(t, fastConfig(), target)
		alpha.Put(jobKey, "old")
		time.Sleep(5 * time.Second)
		restore := alpha.Backup()
		for range 10 {
			alpha.Put(jobKey, "undone")
		}
		time.Sleep(5 * time.Second)
		before := view(t, m, "alpha")
		require.Equal(t, "undone", job(before))

		alpha.Members[0].Refuse.Store(true)
		alpha.Cut()
		restore()
		target.Endpoints = everywhere[1:]
		require.NoError(t, m.Apply(t.Context(), []manager.Target{target}))
		time.Sleep(5 * time.Second)
		after := view(t, m, "alpha")
		require.Equal(t, "old", job(after))
		require.True(t, after.Healthy)
		require.Less(t, after.Prefixes[jobPrefix].Revision, before.Prefixes[jobPrefix].Revision)
		require.Equal(t, before.History+1, after.History)
		require.Equal(t, before.Tenure, after.Tenure)
		require.False(t, after.Proven().IsZero())

		alpha.Put(jobKey, "new")
		time.Sleep(time.Second)
		require.Equal(t, "new", job(view(t, m, "alpha")))
	})
}

// The manager gets new endpoints, and the first two lead to members that stall as soon as the new watches have read their keys. The view
// must keep coming from the old endpoint until a probe has shown that the new watches miss no write.
func TestStaleSuccessorDoesNotTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alpha := testcluster.StartFake(t, 5)
		for _, member := range alpha.Members {
			member.Unlisted.Store(true) // so that each target uses only its own endpoints
		}
		target := fakeTarget(alpha, "alpha")
		everywhere := target.Endpoints
		target.Endpoints = everywhere[:1]
		m := startManager(t, fastConfig(), target)
		time.Sleep(5 * time.Second)

		target.Endpoints = everywhere[1:]
		require.NoError(t, m.Apply(t.Context(), []manager.Target{target}))
		synctest.Wait()
		alpha.Members[1].Stall()
		alpha.Members[2].Stall()
		for i := range 50 {
			value := strconv.Itoa(i)
			alpha.Put(jobKey, value)
			time.Sleep(100 * time.Millisecond)
			require.Equal(t, value, job(view(t, m, "alpha")))
		}
		require.Nil(t, view(t, m, "alpha").Pending)
	})
}
