package bugs_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
)

const agentKey = "/agents/shop"

// recordHeartbeat writes a heartbeat to a key that expires.
//
// The bug: the write is retried but the lease grant is not, so one refused grant drops the heartbeat.
func recordHeartbeat(ctx context.Context, client *clientv3.Client, beat string, bug bool) error {
	const tries = 4
	grantTries := tries
	if bug {
		grantTries = 1
	}

	var lease *clientv3.LeaseGrantResponse
	err := retry(grantTries, func() (err error) {
		lease, err = client.Grant(ctx, 10)
		return err
	})
	if err != nil {
		return err
	}

	return retry(tries, func() error {
		_, err := client.Put(ctx, agentKey, beat, clientv3.WithLease(lease.ID))
		return err
	})
}

func retry(tries int, request func() error) error {
	for try := 1; ; try++ {
		err := request()
		if err == nil || try == tries {
			return err
		}
		time.Sleep(time.Second)
	}
}

func TestGrantsOnce(t *testing.T) {
	testTwins(t, `(?s)dropped the heartbeat.*LeaseGrant +FAULT: refused`, func(t *testing.T, bug bool) {
		etcdtest.Explore(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			var err error
			etcd.Race(func() { err = recordHeartbeat(t.Context(), etcd.Client(), "1", bug) })

			require.NoError(t, err, "one failed request dropped the heartbeat")
			require.Equal(t, "1", etcd.Get(agentKey))
		})
	})
}
