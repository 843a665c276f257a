package promises

import (
	"testing"
	"time"

	koanfetcd "github.com/knadh/koanf/providers/etcd"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// watchWithKoanf returns the callbacks of Watch, which "makes the provider watch for changes in configuration and trigger a callback".
func watchWithKoanf(t *testing.T, etcd *etcdtest.Cluster) <-chan string {
	provider := koanfetcd.Provider(koanfetcd.Config{Endpoints: etcd.Endpoints(), DialTimeout: 5 * time.Second, Key: watchedKey})
	require.NotNil(t, provider)

	values := make(chan string)
	err := provider.Watch(func(event any, err error) {
		if err != nil {
			values <- err.Error()
			return
		}
		values <- string(event.(*clientv3.Event).Kv.Value)
	})
	require.NoError(t, err)
	return values
}

func TestKoanfSurvivesDisconnection(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		values := watchWithKoanf(t, etcd)
		changeWhileDisconnected(t, etcd, values)
		requireValue(t, values, "new", catchUp)
	}, etcdtest.Options{Members: 1})
}

func TestKoanfSurvivesCompaction(t *testing.T) {
	if failsInChild(t, silentWatcher) {
		return
	}
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		values := watchWithKoanf(t, etcd)
		changeWhileDisconnected(t, etcd, values, fault.Compact(etcd.Cluster()))
		requireRecovery(t, etcd, values, catchUp)
	}, etcdtest.Options{Members: 1})
}
