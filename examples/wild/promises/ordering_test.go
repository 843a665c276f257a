package promises

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/ordering"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

var errOutOfOrder = errors.New("out of order")

// moveToStaleMember returns a client that has read /limit, and has then moved to an isolated member that lacks the key. It is set up as
// the documentation of ordering shows: "Now calls using 'cli' will reject order violations with an error."
func moveToStaleMember(t *testing.T, etcd *etcdtest.Cluster) *clientv3.Client {
	client := etcd.Client(etcd.Leader())
	client.KV = ordering.NewKV(client.KV, func(clientv3.Op, clientv3.OpResponse, int64) error { return errOutOfOrder })

	stale := etcd.Cluster().Followers()[0]
	etcd.Inject(fault.Isolate(stale))
	etcd.Put("/limit", "18")
	response, err := client.Get(t.Context(), "/limit")
	require.NoError(t, err)
	require.Len(t, response.Kvs, 1)

	client.SetEndpoints(etcd.Endpoints(stale)...)
	time.Sleep(time.Second) // gRPC changes its connections in the background
	return client
}

func TestOrderingRejectsStaleGetAndTxn(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := moveToStaleMember(t, etcd)

		_, err := client.Get(t.Context(), "/limit", clientv3.WithSerializable())
		require.ErrorIs(t, err, errOutOfOrder)

		_, err = client.Txn(t.Context()).Then(clientv3.OpGet("/limit", clientv3.WithSerializable())).Commit()
		require.ErrorIs(t, err, errOutOfOrder)
	})
}

func TestOrderingRejectsStaleDo(t *testing.T) {
	if failsInChild(t, `Do misses a key that the client has already read`) {
		return
	}
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := moveToStaleMember(t, etcd)

		response, err := client.Do(t.Context(), clientv3.OpGet("/limit", clientv3.WithSerializable()))
		if err != nil {
			require.ErrorIs(t, err, errOutOfOrder)
			return
		}
		require.NotEmpty(t, response.Get().Kvs, "Do misses a key that the client has already read")
	})
}
