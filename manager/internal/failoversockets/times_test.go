package failover_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/manager/failover"
)

// The tests in this file measure and log the failover times that manager/failover/README.md quotes, with etcd's default timeouts. The times
// depend on the machine, so the tests only compare times from the same run, and set no absolute limits.

func TestMoveOfBusyClient(t *testing.T) {
	testutil.Nightly(t)
	o := startWithoutLogins(t)
	leader := o.leader()
	config := failover.Protect(plainConfig(leader))
	idle := startServiceOn(t, o, leader, config)
	reading := startServiceOn(t, o, leader, config)
	writing := startServiceOn(t, o, leader, config)
	keepBusy(t, reading.client, clientv3.OpGet(busyKey))
	keepBusy(t, writing.client, clientv3.OpPut(busyKey, ""))
	time.Sleep(2500 * time.Millisecond) // Let the clients complete their first probes.

	leader.HangDisk()
	began := time.Now()
	require.NoError(t, putAfterElection(bounded(t), o.other(leader).root))
	election := time.Since(began)

	var times [3]time.Duration
	var watches sync.WaitGroup
	for i, s := range []*service{idle, reading, writing} {
		watches.Go(func() {
			assert.NoError(t, s.awaitEvent(bounded(t)))
			times[i] = time.Since(began).Round(time.Millisecond)
		})
	}
	watches.Wait()

	t.Logf("a new leader took a write after %.1f s; an idle, a reading and a writing client had it after %v", election.Seconds(), times)
	assert.Less(t, slices.Max(times[:]), 2*times[0], "the election costs a client one round at most, and the idle one needs three")
}

// keepBusy sends 200 requests a second until the test ends.
func keepBusy(t *testing.T, client *clientv3.Client, op clientv3.Op) {
	startTask(t, func() error {
		atRate(t.Context(), 200, func() {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			_, _ = client.Do(ctx, op)
		})
		return nil
	})
}

// When the leader freezes, a follower keeps forwarding lease renewals to the leader until the election, and fails those renewals after 7 s.
// Clients with failover.Protect must keep their sessions, whether they are connected to a follower or to the leader.
func TestMoveOfRenewals(t *testing.T) {
	testutil.Nightly(t)
	const sessions = 25
	o := startWithoutLogins(t)
	leader := o.leader()
	follower := o.other(leader)

	var plain, onFollower, onLeader []*service
	for range sessions {
		plain = append(plain, startServiceOn(t, o, follower, plainConfig(follower)))
		onFollower = append(onFollower, startServiceOn(t, o, follower, failover.Protect(plainConfig(follower))))
		onLeader = append(onLeader, startServiceOn(t, o, leader, failover.Protect(plainConfig(leader))))
		// Stagger the clients, so that their renewals are spread over the renewal period of a third of the TTL, as in production.
		time.Sleep(sessionTTL / 3 / sessions)
	}
	time.Sleep(1500 * time.Millisecond) // Let the clients complete their first probes.

	leader.Freeze()
	frozen := time.Now()
	// Let the renewal responses that were sent before the freeze arrive, so that they are not measured.
	time.Sleep(100 * time.Millisecond)
	var groups sync.WaitGroup
	groups.Go(func() { measureRenewals(t, "plain, on a follower", plain, frozen) })
	groups.Go(func() {
		assert.Zero(t, measureRenewals(t, "protected, on a follower", onFollower, frozen), "lost sessions")
	})
	groups.Go(func() {
		assert.Zero(t, measureRenewals(t, "protected, on the leader", onLeader, frozen), "lost sessions")
	})
	groups.Wait()
}

// measureRenewals waits for the next renewal of each service, and logs when the last one came.
func measureRenewals(t *testing.T, name string, services []*service, since time.Time) (lost int64) {
	times := make([]time.Duration, len(services))
	var failures atomic.Int64
	var renewals sync.WaitGroup
	for i, s := range services {
		renewals.Go(func() {
			if err := s.awaitNextRenewal(bounded(t)); err != nil {
				failures.Add(1)
				return
			}
			times[i] = time.Since(since)
		})
	}
	renewals.Wait()

	lost = failures.Load()
	t.Logf("%s: %d of %d sessions lost; the others were renewed within %.1f s", name, lost, len(services), slices.Max(times).Seconds())
	return lost
}

// startServiceOn starts a client whose watch and session use the member m, and which has the endpoints of all members.
func startServiceOn(t *testing.T, o *operator, m *member, config clientv3.Config) *service {
	return startService(t, config, append([]string{m.Endpoint}, o.endpoints()...), m.id, sessionTTL)
}
