package promises

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/zeromicro/go-zero/core/discov"
	"github.com/zeromicro/go-zero/core/logx"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

// go-zero's documentation promises that "KeepAlive keeps key:value alive", and that "Stop stops the renewing and revokes the registration".
// The library keeps its clients for the life of the process, so the test runs in real time.
func TestGoZeroPublisherSurvivesLostLease(t *testing.T) {
	const poll = 50 * time.Millisecond
	ttl := time.Duration(discov.TimeToLive) * time.Second
	logx.Disable()

	etcd := etcdtest.Start(t, etcdtest.Options{Members: 1})
	isRegistered := func() bool { return etcd.Get("/service/1") == "address" }
	publisher := discov.NewPublisher(etcd.Endpoints(), "/service", "address", discov.WithId(1))
	require.NoError(t, publisher.KeepAlive())
	defer publisher.Stop()
	require.True(t, isRegistered())

	etcd.Inject(fault.LoseLease(etcd.Cluster()))
	require.Eventually(t, isRegistered, 2*ttl, poll)

	publisher.Stop()
	require.Eventually(t, func() bool { return !isRegistered() }, ttl/2, poll)
}

// go-zero's publisher must keep its key registered under each fault. Isolate gives each run its own copy of the library's global clients.
func TestGoZeroPublisherStaysRegistered(t *testing.T) {
	logx.Disable()
	etcdtest.Chaos(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		publisher := discov.NewPublisher(etcd.Endpoints(), "/service", "address", discov.WithId(1))
		if err := publisher.KeepAlive(); err != nil {
			require.True(t, etcd.Faulted(), err)
			return
		}
		defer publisher.Stop()

		etcd.Settle()
		require.Equal(t, "address", etcd.Get("/service/1"))
	}, etcdtest.Options{Isolate: true})
}
