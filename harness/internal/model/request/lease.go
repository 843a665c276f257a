package request

import (
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

// LeaseOf returns the first lease under which a request puts a key; zero if there is none.
func LeaseOf(message any) int64 {
	switch r := message.(type) {
	case *pb.PutRequest:
		return r.GetLease()
	case *v3lockpb.LockRequest:
		return r.GetLease()
	case *v3electionpb.CampaignRequest:
		return r.GetLease()
	case *v3electionpb.ProclaimRequest:
		return r.GetLeader().GetLease()
	case *pb.TxnRequest:
		for _, op := range slices.Concat(r.GetSuccess(), r.GetFailure()) {
			if id := cmp.Or(LeaseOf(op.GetRequestPut()), LeaseOf(op.GetRequestTxn())); id != 0 {
				return id
			}
		}
	}

	return 0
}
