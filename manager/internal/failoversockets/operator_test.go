package failover_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/internal/plainetcd"
	"github.com/stormwatch/stormwatch/internal/testutil"
)

const (
	rootUser = "root"
	// serviceUser is an etcd user that may read and write only the keys that begin with a slash.
	serviceUser = "service"
	password    = "password"
)

// operator administers a cluster as the user root. Each request goes to a chosen member, so that a test can avoid a member that hangs.
type operator struct {
	t       *testing.T
	members []*member
}

type member struct {
	*plainetcd.Member
	id uint64
	// root is a client of the user root that connects only to this member.
	root *clientv3.Client
}

// newOperator enables authentication on the cluster, and returns an operator for the cluster.
func newOperator(t *testing.T, members []*plainetcd.Member) *operator {
	enableLogins(t, connect(t, clientv3.Config{Endpoints: []string{members[0].Endpoint}, Logger: zap.NewNop()}))
	return connectOperator(t, members)
}

// startWithoutLogins starts a cluster without authentication. Tests that measure times use it, because checking passwords would take most
// of a processor.
func startWithoutLogins(t *testing.T) *operator {
	return connectOperator(t, plainetcd.Start(t, plainetcd.Options{Binary: etcdBinary(t)}))
}

func connectOperator(t *testing.T, members []*plainetcd.Member) *operator {
	o := &operator{t: t}
	for _, m := range members {
		root := connect(t, loginConfig(rootUser, m.Endpoint))
		status, err := root.Status(bounded(t), m.Endpoint)
		require.NoError(t, err)
		o.members = append(o.members, &member{Member: m, id: status.Header.MemberId, root: root})
	}
	return o
}

func enableLogins(t *testing.T, client *clientv3.Client) {
	ctx := bounded(t)
	check := func(_ any, err error) { require.NoError(t, err) }

	for _, name := range []string{rootUser, serviceUser} {
		check(client.UserAdd(ctx, name, password))
		check(client.RoleAdd(ctx, name))
		check(client.UserGrantRole(ctx, name, name))
	}

	readWrite := clientv3.PermissionType(clientv3.PermReadWrite)
	check(client.RoleGrantPermission(ctx, serviceUser, "/", clientv3.GetPrefixRangeEnd("/"), readWrite))
	check(client.AuthEnable(ctx))
}

func loginConfig(user, endpoint string) clientv3.Config {
	return clientv3.Config{
		Endpoints:   []string{endpoint},
		Username:    user,
		Password:    password,
		DialTimeout: testutil.Timeout,
		Logger:      zap.NewNop(),
	}
}

func plainConfig(m *member) clientv3.Config {
	return clientv3.Config{Endpoints: []string{m.Endpoint}, Logger: zap.NewNop()}
}

func (o *operator) endpoints() (endpoints []string) {
	for _, m := range o.members {
		endpoints = append(endpoints, m.Endpoint)
	}
	return endpoints
}

// leader returns the current leader. It reads the members' metrics, so it must not be called while a member is frozen or stopped.
func (o *operator) leader() *member {
	var i int
	testutil.Eventually(o.t, "a leader", func() bool {
		i = slices.IndexFunc(o.members, func(m *member) bool { return sumMetrics(o.t, []string{m.Endpoint})["etcd_server_is_leader"] == 1 })
		return i >= 0
	})
	return o.members[i]
}

// leaderLast returns the followers and then the leader, which is the usual order for maintenance.
func (o *operator) leaderLast() []*member {
	leader := o.leader()
	followers := slices.DeleteFunc(slices.Clone(o.members), func(m *member) bool { return m == leader })
	return append(followers, leader)
}

func (o *operator) other(m *member) *member {
	return o.members[(slices.Index(o.members, m)+1)%len(o.members)]
}

// put retries a write until it succeeds, since an election can drop it.
func (o *operator) put(via *member, key, value string) (revision int64) {
	testutil.Eventually(o.t, "a write through "+via.Name, func() bool {
		response, err := via.tryPut(o.t.Context(), key, value)
		if err != nil {
			return false
		}
		revision = response.Header.Revision
		return true
	})
	return revision
}

// keepWriting writes a key through each member, twice a second, until the test ends.
func (o *operator) keepWriting(key string) {
	ctx := o.t.Context()
	var writers sync.WaitGroup
	o.t.Cleanup(writers.Wait)

	for _, m := range o.members {
		writers.Go(func() {
			for ctx.Err() == nil {
				// A failed write is harmless. The watches check the key's version, which counts only the writes that took effect.
				_, _ = m.tryPut(ctx, key, "")
				time.Sleep(500 * time.Millisecond)
			}
		})
	}
}

// compact writes busyKey twice and compacts up to the second write, so that no watch can resume from an event that it received earlier.
func (o *operator) compact(via *member) {
	o.put(via, busyKey, "")
	revision := o.put(via, busyKey, "")
	_, err := via.root.Compact(bounded(o.t), revision)
	require.NoError(o.t, err)
}

func (m *member) tryPut(ctx context.Context, key, value string) (*clientv3.PutResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()

	return m.root.Put(ctx, key, value)
}
