package promises

import (
	"strings"
	"testing"

	"github.com/go-kit/kit/sd"
	"github.com/go-kit/kit/sd/etcdv3"
	"github.com/go-kit/log"
	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// watchWithGoKit returns the updates of an Instancer: "Any kind of change in that keyspace is watched".
func watchWithGoKit(t *testing.T, etcd *etcdtest.Cluster) <-chan string {
	client, err := etcdv3.NewClient(t.Context(), etcd.Endpoints(), etcdv3.ClientOptions{})
	require.NoError(t, err)
	instancer, err := etcdv3.NewInstancer(client, "/service/", log.NewNopLogger())
	require.NoError(t, err)
	t.Cleanup(instancer.Stop)

	events := make(chan sd.Event, 1)
	instancer.Register(events)
	return forward(t, events, func(event sd.Event) string {
		if event.Err != nil {
			return event.Err.Error()
		}
		return strings.Join(event.Instances, ",")
	})
}

// Faults are off, since the Instancer passes a failed read to its subscribers and promises no retry.
func TestGoKitSeesChangeDuringStart(t *testing.T) {
	etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		client := etcd.Client()
		etcd.Race(func() {
			requireValue(t, watchWithGoKit(t, etcd), "new", catchUp)
		}, func() {
			_, err := client.Put(t.Context(), watchedKey, "new")
			require.NoError(t, err)
		})
	}, etcdtest.Options{NoFaults: true})
}

func TestGoKitSurvivesDisconnection(t *testing.T) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		values := watchWithGoKit(t, etcd)
		changeWhileDisconnected(t, etcd, values)
		requireValue(t, values, "new", catchUp)
	}, etcdtest.Options{Members: 1})
}

func TestGoKitSurvivesCompaction(t *testing.T) {
	if failsInChild(t, silentWatcher) {
		return
	}
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		values := watchWithGoKit(t, etcd)
		changeWhileDisconnected(t, etcd, values, fault.Compact(etcd.Cluster()))
		requireRecovery(t, etcd, values, catchUp)
	}, etcdtest.Options{Members: 1})
}
