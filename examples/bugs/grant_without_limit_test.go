package bugs_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/fault"
)

const instanceKey = "/instances/shop"

// register writes a key with a new lease, and renews the lease until it is lost.
//
// The bug: the request for a lease has no timeout.
func register(ctx context.Context, client *clientv3.Client, bug bool) error {
	limited, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	grantCtx := limited
	if bug {
		grantCtx = ctx
	}

	lease, err := client.Grant(grantCtx, 10)
	if err != nil {
		return err
	}
	if _, err := client.Put(limited, instanceKey, "up", clientv3.WithLease(lease.ID)); err != nil {
		return err
	}

	renewals, err := client.KeepAlive(ctx, lease.ID)
	if err != nil {
		return err
	}
	for range renewals {
	}
	return nil
}

func TestGrantWithoutLimit(t *testing.T) {
	testTwins(t, "it has not registered again", func(t *testing.T, bug bool) {
		etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
			client := etcd.Client(etcd.Leader())
			go repeat(t.Context(), func() error { return register(t.Context(), client, bug) })
			isRegistered := func() bool { return etcd.Get(instanceKey) == "up" }
			require.Eventually(t, isRegistered, time.Minute, time.Second)

			heal := etcd.Inject(fault.DropAnswer(etcd.Leader(), "LeaseGrant"))
			etcd.Inject(fault.LoseLease(etcd.Cluster()))
			require.Never(t, isRegistered, 10*time.Second, time.Second)
			heal()

			require.Eventually(t, isRegistered, time.Minute, time.Second, "it has not registered again")
		})
	})
}

// repeat calls step until ctx ends, with a pause after each call.
func repeat(ctx context.Context, step func() error) {
	for ctx.Err() == nil {
		_ = step() // The error is ignored, because the loop calls step again anyway.
		time.Sleep(time.Second / 2)
	}
}
