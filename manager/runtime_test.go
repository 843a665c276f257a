package manager

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

func TestViewKeepsItsProofUntilAChangeArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const prefix = "/jobs/"
		alpha := testcluster.StartFake(t, 3)
		client, err := guard.Open(guard.Config{Cluster: "alpha", Endpoints: alpha.Endpoints(), DialOptions: alpha.DialOptions()})
		require.NoError(t, err)
		defer client.Close()

		// The watch has no callback, because the test itself passes the watch's changes to the runtime.
		w := client.WatchChanges(prefix, nil)
		r := &runtime{watches: []*guard.Watch{w}, latest: newView([]string{prefix}, 1), proofs: make([]guard.Snapshot, 1)}
		r.values = newPrefixValues(r.latest)
		synctest.Wait()
		r.update(prefix, guard.Change{Status: w.Status()})

		time.Sleep(time.Minute)
		synctest.Wait()
		beforeWrite := r.status().Proven()
		require.Zero(t, time.Since(beforeWrite))

		alpha.Put(prefix+"backup", "due")
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Equal(t, beforeWrite, r.status().Proven())

		r.update(prefix, guard.Change{Status: w.Status()})
		require.Zero(t, time.Since(r.status().Proven()))
	})
}
