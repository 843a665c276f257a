package promises

import (
	"testing"
	"time"

	"github.com/sagikazarmark/crypt/backend"
	cryptetcd "github.com/sagikazarmark/crypt/backend/etcd"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// watchWithCrypt returns the responses of Watch, which "monitors a K/V store for changes to key". The library keeps its clients for the
// life of the process, so its tests run in real time.
func watchWithCrypt(t *testing.T, etcd *etcdtest.Cluster) <-chan string {
	store, err := cryptetcd.NewV3(etcd.Endpoints())
	require.NoError(t, err)

	stop := make(chan bool)
	t.Cleanup(func() { close(stop) })
	return forward(t, store.Watch(watchedKey, stop), func(response *backend.Response) string {
		if response.Error != nil {
			return response.Error.Error()
		}
		return string(response.Value)
	})
}

func TestCryptSurvivesDisconnection(t *testing.T) {
	etcd := etcdtest.Start(t, etcdtest.Options{Members: 1})
	values := watchWithCrypt(t, etcd)
	changeWhileDisconnected(t, etcd, values)
	requireValue(t, values, "new", time.Minute)
}

func TestCryptSurvivesCompaction(t *testing.T) {
	if failsInChild(t, silentWatcher) {
		return
	}
	etcd := etcdtest.Start(t, etcdtest.Options{Members: 1})
	values := watchWithCrypt(t, etcd)
	changeWhileDisconnected(t, etcd, values, fault.Compact(etcd.Cluster()))
	requireRecovery(t, etcd, values, 5*time.Second) // gRPC connects again after a second
}
