package attend

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A member may advertise a different address from the one that the user named. Only its answers show that they are the same member.
func TestMemberWithTwoAddressesIsListedOnce(t *testing.T) {
	list := []*pb.Member{
		{ID: 1, ClientURLs: []string{"http://10.0.0.1:2379"}},
		{ID: 2, ClientURLs: []string{"http://10.0.0.2:2379"}},
		{ID: 3, ClientURLs: []string{"http://10.0.0.3:2379"}},
	}
	m := newMembers()
	m.config = clientv3.Config{Endpoints: []string{"http://etcd-1:2379", "http://etcd-2:2379"}}
	m.recordAnswer("etcd-1", 1, 0)
	m.setMemberList(list)
	require.Equal(t, []string{"etcd-1", "etcd-2"}, m.known(), "etcd-2 is down, and may be any of the others")
	for range readsForStatus + 1 {
		m.recordAnswer("10.0.0.3", 3, 0)
	}
	require.Equal(t, []string{"10.0.0.3", "etcd-1", "etcd-2"}, m.known(), "it would have answered as etcd-2 too")
	m.recordAnswer("10.0.0.2", 2, 0)
	m.recordAnswer("etcd-2", 2, 0)
	require.Equal(t, []string{"10.0.0.3", "etcd-1", "etcd-2"}, m.known())
	m.setMemberList(list)
	require.Equal(t, []string{"10.0.0.3", "etcd-1", "etcd-2"}, m.known())
}
