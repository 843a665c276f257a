package scenarios_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

func TestRevokedLeaseIsLostTwice(t *testing.T) {
	testutil.Long(t)
	if testutil.Delegated(t) {
		return
	}

	// registersUpTo returns a client that registers again after a lost lease, but stops for good once it has lost the given number of
	// leases.
	registersUpTo := func(leases int) harness.Candidate {
		return harness.NewClient("registers", func(ctx context.Context, client *clientv3.Client) error {
			for used := 0; used < leases && ctx.Err() == nil; pause(ctx, time.Second) {
				if holdRegistration(ctx, client) == nil {
					used++
				}
			}
			<-ctx.Done()
			return nil
		}, harness.Keys(nil))
	}

	s := scenarioByName(t, "registration-lease-revoked")
	require.Contains(t, execute(t, s, registersUpTo(2)).FailedChecks(), "own keys")
	require.NotContains(t, execute(t, s, registersUpTo(3)).FailedChecks(), "own keys")
}

func TestRepeatedRevocationsSkipAClientWithoutALease(t *testing.T) {
	testutil.SkipIfShort(t)
	if testutil.Delegated(t) {
		return
	}

	r := (&plainClient{shape: "watcher"}).execute(t, 1, scenarioByName(t, "registration-lease-revoked-often"))
	require.Equal(t, record.Skipped, r.Outcome, r)
	require.Empty(t, r.Record.Faults)
}

// holdRegistration puts a key under a new lease, and blocks until that lease is lost.
func holdRegistration(ctx context.Context, client *clientv3.Client) error {
	lease, err := attempt(ctx, func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) { return client.Grant(ctx, 10) })
	if err != nil {
		return err
	}
	if _, err := client.Put(ctx, "/me", "", clientv3.WithLease(lease.ID)); err != nil {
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
