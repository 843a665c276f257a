package fidelity

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/harness/etcdtest"
	"github.com/stormwatch/stormwatch/harness/process"
	"github.com/stormwatch/stormwatch/internal/testutil"
	"github.com/stormwatch/stormwatch/internal/testutil/plainetcd"
)

// target is the member, or the whole cluster, that an operation hits. The tests send requests to two members, called "here" and
// "elsewhere". If the target is the leader, "here" is the leader and "elsewhere" is a follower. Otherwise it is the other way round.
type target string

const (
	leader       target = "leader"
	follower     target = "follower"
	wholeCluster target = "cluster"
)

func TestFaultsMatchRealOperations(t *testing.T) {
	testutil.Nightly(t)
	binary := process.New(t, version.Version).Binary

	for _, op := range operations {
		op.options.Binary = binary
		for _, on := range op.targets() {
			t.Run(op.name+"/"+string(on), func(t *testing.T) {
				var ours outcomes
				require.True(t, t.Run("fault", func(t *testing.T) { ours = observeFault(t, op, on) }))

				// The subtest above had to finish first, because no other test may run in the process while virtual time is in use.
				t.Parallel()
				etcds := observeOperation(t, op, on)

				for _, name := range slices.Sorted(maps.Keys(etcds)) {
					t.Logf("%s: %s", name, etcds[name])
					compare(t, name, etcds[name], ours[name], findDifference(op.name, on, name))
				}
			})
		}
	}
}

func compare(t *testing.T, request string, etcds, ours outcome, listed *difference) {
	switch {
	case listed == nil:
		if etcds != ours {
			t.Errorf("%s: %q in etcd, but %q with our fault. Fix the fault, or list the difference", request, etcds, ours)
		}
	case etcds != listed.etcds || ours != listed.ours:
		t.Errorf("%s: %q in etcd and %q with our fault, but listed as %q and %q, because %s. Update the list and the manual",
			request, etcds, ours, listed.etcds, listed.ours, listed.reason)
	}
}

func observeFault(t *testing.T, op operation, on target) (seen outcomes) {
	etcdtest.Run(t, func(t *testing.T, etcd *etcdtest.Cluster) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		member, other := choose(on, etcd.Leader(), etcd.Cluster().Followers()[0])
		o := observer{newClient(ctx, etcd.Client(member)), newClient(ctx, etcd.Client(other))}
		o.prepare(t)

		injected := make(chan struct{})
		// Inject in a goroutine, because injecting Defragment blocks until the defragmentation ends.
		go func() {
			defer close(injected)
			etcd.Inject(op.fault(member))
		}()
		time.Sleep(2 * patience)

		o.settle(t, op)
		seen = o.observe(op)
		cancel()
		<-injected
	})
	return seen
}

// observeOperation applies the operation to real etcd processes, and returns how each request ends. A scheduling delay can cause an
// unplanned election, which changes the members' roles. observeOperation then starts again with a new cluster. It never retries because of
// the outcomes themselves.
func observeOperation(t *testing.T, op operation, on target) outcomes {
	const attempts = 3
	for range attempts {
		c := startRealCluster(t, op.options, on)
		c.prepare(t)
		term := c.firstTerm
		sameRoles := c.term(t) == term

		if sameRoles {
			op.do(t, c)
			c.settle(t, op)
			if op.deposes && on == leader {
				term = c.term(t)
			}

			seen := c.observe(op)
			if c.term(t) == term {
				return seen
			}
		}
		t.Log("an unplanned election: starting again")
	}

	t.Fatalf("each of %d attempts had an unplanned election", attempts)
	return nil
}

// realCluster is three etcd processes.
type realCluster struct {
	observer
	member    *plainetcd.Member // the member that observer.here is connected to
	followers []*plainetcd.Member
	firstTerm uint64 // the raft term in which the leader and the followers were determined
}

func startRealCluster(t *testing.T, options plainetcd.Options, on target) *realCluster {
	members := plainetcd.Start(t, options)
	clients := make(map[*plainetcd.Member]*client)
	for _, m := range members {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Endpoint}, Logger: zap.NewNop()})
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		clients[m] = newClient(t.Context(), c)
	}

	var term uint64
	var leading int
	testutil.Eventually(t, "a member leads", func() bool {
		leading = slices.IndexFunc(members, func(m *plainetcd.Member) bool {
			status, err := clients[m].status()
			term = status.GetRaftTerm()
			return err == nil && status.Leader == status.Header.MemberId
		})
		return leading >= 0
	})

	followers := slices.Concat(members[:leading], members[leading+1:])
	member, other := choose(on, members[leading], followers[0])
	return &realCluster{observer: observer{clients[member], clients[other]}, member: member, followers: followers, firstTerm: term}
}

func choose[M any](on target, leading, following M) (here, elsewhere M) {
	if on == leader {
		return leading, following
	}
	return following, leading
}
