package fidelity

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/stormwatch/stormwatch/internal/testutil"
)

// outcomes maps the name of each request to how the request ended. For a request to the member that the operation does not hit, the name
// ends in elsewhereSuffix.
type outcomes map[string]outcome

const elsewhereSuffix = " elsewhere"

// observer sends the same requests to a real cluster and to a cluster with an injected fault. The client here is connected to the member
// that the operation hits, and the client elsewhere to another member.
type observer struct{ here, elsewhere *client }

// prepare creates the keys, the lease and the streams. Afterwards, both members have applied everything.
func (o observer) prepare(t *testing.T) {
	o.here.awaitVersion(t)
	o.elsewhere.awaitVersion(t)

	grant := &pb.LeaseGrantRequest{ID: leaseID, TTL: 3600}
	o.here.await(t, func(c *client) error { return errorOf(c.lease.LeaseGrant(c.ctx, grant)) }, "lease already exists")
	o.write(t, watchedKey)

	o.here.openStreams(t)
	o.elsewhere.openStreams(t)
	o.write(t, writtenKey) // etcd reports no progress for a watch that starts after the current revision
}

func (o observer) write(t *testing.T, key string) {
	o.here.await(t, func(c *client) error { return errorOf(c.kv.Put(c.ctx, &pb.PutRequest{Key: []byte(key)})) }, answered)
	o.here.await(t, requests["read"], answered)
	o.elsewhere.await(t, requests["read"], answered)
}

// settle deletes watchedKey, so that the open watches have an event to deliver. The deletion needs a leader, so any election is over before
// the requests are sent.
func (o observer) settle(t *testing.T, op operation) {
	if op.idle || op.leaderless {
		return
	}

	o.elsewhere.await(t, func(c *client) error {
		ctx, cancel := context.WithTimeout(c.ctx, time.Second) // a lost proposal is never answered
		defer cancel()
		return errorOf(c.kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(watchedKey)}))
	}, answered)
}

// observe sends all requests to both members at the same time, and returns how each request ended.
func (o observer) observe(op operation) outcomes {
	seen := make(outcomes)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for name, r := range requests {
		if op.idle && slices.Contains([]string{"write", "transaction", "open watch"}, name) {
			continue
		}

		for name, c := range map[string]*client{name: o.here, name + elsewhereSuffix: o.elsewhere} {
			wg.Go(func() {
				result := c.try(r)
				mu.Lock()
				defer mu.Unlock()
				seen[name] = result
			})
		}
	}

	wg.Wait()
	return seen
}

func (o observer) term(t *testing.T) uint64 {
	status, err := o.elsewhere.status()
	require.NoError(t, err)
	return status.RaftTerm
}

// awaitVersion waits until the member has stored its storage version. That is the last write that a new member makes by itself, and it must
// not happen during the operation under test.
func (c *client) awaitVersion(t *testing.T) {
	testutil.Eventually(t, "the storage has its version", func() bool {
		status, err := c.status()
		return err == nil && status.StorageVersion == version.Cluster(version.Version)+".0"
	})
}

// await repeats a request until its outcome is want.
func (c *client) await(t *testing.T, r request, want outcome) {
	t.Helper()
	testutil.Eventually(t, "the outcome is: "+string(want), func() bool { return c.try(r) == want })
}
