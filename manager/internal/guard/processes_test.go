package guard_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/plainetcd"
	"github.com/stormwatch/stormwatch/manager/internal/guard"
	"github.com/stormwatch/stormwatch/manager/internal/testcluster"
)

// The test runs ten clients against unmodified etcd processes. It freezes each member in turn, for so long that streams leave it. No client
// may read its keys again or make etcd replay old writes, and every snapshot must equal what etcd held at the snapshot's revision.
func TestFleetSurvivesFreezesOfEtcdProcesses(t *testing.T) {
	testutil.Nightly(t)
	members := plainetcd.Start(t, plainetcd.Options{Binary: process.New(t, version.Version).Binary})
	var endpoints []string
	var admins []*clientv3.Client
	for _, m := range members {
		admin, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Endpoint}, Logger: zap.NewNop()})
		require.NoError(t, err)
		defer admin.Close()
		endpoints = append(endpoints, m.Endpoint)
		admins = append(admins, admin)
	}
	putNumberedServices(t, admins[0], 1000)
	fleet := startFleet(t, endpoints, 10)

	for round, frozen := range members {
		admin := admins[(round+1)%len(admins)]
		oldWrite := writeFor(t, admin, time.Second)
		writeFor(t, admin, 4*time.Second)

		frozen.Freeze()
		writeFor(t, admin, 12*time.Second)
		changed := commit(t, admin, clientv3.OpDelete(numberedService(round)))
		frozen.Resume()

		fleet.awaitRevision(t, changed)
		cost := fleet.tap.Take()
		require.NotEmpty(t, cost.Starts, "no stream has moved")
		assert.Greater(t, slices.Min(cost.Starts), oldWrite, "the oldest revision from which a stream has resumed")
		assert.Zero(t, cost.RangeReads)
	}

	fleet.mu.Lock()
	defer fleet.mu.Unlock()
	for _, shown := range fleet.shown {
		assert.True(t, maps.Equal(servicesAt(t, admins[0], shown.Revision), shown.Values), "the snapshot of revision %d", shown.Revision)
	}
}

// fleet is a number of clients that watch servicePrefix. tap records their requests, and shown has all their snapshots.
type fleet struct {
	watches []*guard.Watch
	tap     testcluster.Tap

	mu    sync.Mutex
	shown []guard.Snapshot
}

// startFleet spreads size clients over the endpoints. When it returns, each has two streams, and the tap is empty.
func startFleet(t *testing.T, endpoints []string, size int) *fleet {
	f := &fleet{}
	for range size {
		endpoints = slices.Concat(endpoints[1:], endpoints[:1])
		client, err := guard.Open(guard.Config{Endpoints: endpoints, DialOptions: f.tap.DialOptions()})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, client.Close()) })

		f.watches = append(f.watches, watchSnapshots(client, servicePrefix, func(s guard.Snapshot) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.shown = append(f.shown, s)
		}))
	}

	streams := 0
	testutil.Eventually(t, "two streams for each client", func() bool {
		streams += len(f.tap.Take().Starts)
		return streams >= 2*size
	})
	return f
}

func (f *fleet) awaitRevision(t *testing.T, revision int64) {
	for _, w := range f.watches {
		testutil.Eventually(t, fmt.Sprint("revision ", revision), func() bool { return w.Status().Revision >= revision })
	}
}

// writeFor keeps writing outside servicePrefix for d, and returns the revision of the last write.
func writeFor(t *testing.T, client *clientv3.Client, d time.Duration) (revision int64) {
	for begun := time.Now(); time.Since(begun) < d; time.Sleep(50 * time.Millisecond) {
		revision = commit(t, client, clientv3.OpPut("/elsewhere", "x"))
	}
	return revision
}

// commit repeats a write until it succeeds, since an election can drop it. It returns the cluster's revision after the write.
func commit(t *testing.T, client *clientv3.Client, op clientv3.Op) (revision int64) {
	testutil.Eventually(t, "a write", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		response, err := client.Txn(ctx).Then(op).Commit()
		if err == nil {
			revision = response.Header.Revision
		}
		return err == nil
	})
	return revision
}

func servicesAt(t *testing.T, client *clientv3.Client, revision int64) map[string]guard.Value {
	response, err := client.Get(t.Context(), servicePrefix, clientv3.WithPrefix(), clientv3.WithRev(revision))
	require.NoError(t, err)

	values := make(map[string]guard.Value)
	for _, kv := range response.Kvs {
		values[string(kv.Key)] = guard.Value{Value: string(kv.Value), CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision}
	}
	return values
}
