package harness_test

import (
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// probeServices notes which gRPC services a member offers. It tries every service that is linked into the test binary, which includes all
// services of etcd's server.
func (tc *testCluster) probeServices() {
	m := tc.leader()
	tc.put(m, "/conformance", "connects the client")
	connection := tc.client(m).ActiveConnection()
	var served []string
	protoregistry.GlobalFiles.RangeFiles(func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			name := string(file.Services().Get(i).FullName())
			err := connection.Invoke(tc.ctx, "/"+name+"/Nothing", &pb.RangeRequest{}, &pb.RangeResponse{})
			if err != nil && strings.Contains(err.Error(), "unknown method") {
				served = append(served, name)
				continue
			}
			require.ErrorContains(tc.t, err, "unknown service")
		}
		return true
	})
	slices.Sort(served)
	require.Contains(tc.t, served, "etcdserverpb.KV")
	tc.note("%v", served)
}

// probeLocks calls etcd's server-side Lock and Election services and notes the results. Clients without their own implementation of locks
// use these services.
func (tc *testCluster) probeLocks() {
	member := tc.others(tc.leader())[0]
	client := tc.client(member)
	lease := func() int64 {
		granted, err := client.Grant(tc.ctx, 60)
		require.NoError(tc.t, err)
		return int64(granted.ID)
	}
	leases := []int64{lease(), lease()}
	locks := v3lockpb.NewLockClient(client.ActiveConnection())
	held, err := locks.Lock(tc.ctx, &v3lockpb.LockRequest{Name: []byte("/lock"), Lease: leases[0]})
	require.NoError(tc.t, err)
	next := make(chan error, 1)
	wait := func(lease int64) {
		_, err := locks.Lock(tc.ctx, &v3lockpb.LockRequest{Name: []byte("/lock"), Lease: lease})
		next <- err
	}
	go wait(leases[1])
	tc.sleep(tc.timing.Election)
	tc.note("another gets the lock while it is held: %v", len(next) > 0)
	_, err = locks.Unlock(tc.ctx, &v3lockpb.UnlockRequest{Key: held.Key})
	require.NoError(tc.t, err)
	tc.note("and afterwards: %v", <-next)

	elections := v3electionpb.NewElectionClient(client.ActiveConnection())
	_, err = elections.Campaign(tc.ctx, &v3electionpb.CampaignRequest{Name: []byte("/election"), Lease: leases[0], Value: []byte("first")})
	require.NoError(tc.t, err)
	leader, err := elections.Leader(tc.ctx, &v3electionpb.LeaderRequest{Name: []byte("/election")})
	require.NoError(tc.t, err)
	tc.note("%s leads", leader.Kv.Value)

	go wait(leases[0])
	tc.sleep(tc.timing.Election)
	require.NoError(tc.t, tc.members.Kill(tc.ctx, member))
	tc.note("a member that dies gives no lock: %v", <-next != nil)
}
